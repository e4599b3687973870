// The laboratory's files with results, and the comparison of a server's cell with that of etcd.

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// With a lag above this many seconds, the load of the machine may have caused harm.
const busyLag = 0.25

// A rowResult is one row of one pass. It has its own file.
type rowResult struct {
	Server, Row string
	Pass        int
	// FaultAt is the time for which the fault was planned.
	FaultAt time.Time
	// The fault began and ended this many seconds after that time.
	DelayedBy, RepairedAfter float64
	// LongestLag is how late a timer of the laboratory has fired, in seconds.
	LongestLag float64
	// Terms is how far the Raft term has risen during the row.
	Terms uint64
	// ExitedMembers have ended without a signal.
	ExitedMembers []int `json:",omitempty"`
	Programs      map[string]*observation
}

func newRowResult(j job, row string) rowResult {
	programs := map[string]*observation{}
	return rowResult{Server: j.Server, Row: row, Pass: j.Lab.Number, Programs: programs}
}

// write replaces the file atomically, so that a report can be made while passes run.
func (r rowResult) write(dir string) error {
	encoded, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	path := fmt.Sprintf("%s/rows/%s-%d-%s.json", dir, r.Server, r.Pass, r.Row)
	if err := os.WriteFile(path+".new", encoded, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// summary lists the programs whose users have suffered.
func (r rowResult) summary() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(r.Programs)) {
		if seen := r.Programs[name]; seen.Error != "" {
			parts = append(parts, name+": no result: "+seen.Error)
		} else if c := (cell{r.Pass: seen}); c.hasHarm() {
			parts = append(parts, name+": "+c.String())
		}
	}
	if r.LongestLag > busyLag {
		parts = append(parts, fmt.Sprintf("BUSY MACHINE (lag of %.2f s)", r.LongestLag))
	}
	if len(r.ExitedMembers) > 0 {
		parts = append(parts, fmt.Sprint("members that exited: ", r.ExitedMembers))
	}
	if len(parts) == 0 {
		return "no harm"
	}
	return strings.Join(parts, "; ")
}

// prepareResults removes an earlier run from the directory. It then writes every planned row
// without a result, so that a pass that ends early cannot go unnoticed.
func prepareResults(dir string, jobs []job) error {
	for _, folder := range []string{dir + "/rows", dir + "/logs"} {
		if err := errors.Join(os.RemoveAll(folder), os.MkdirAll(folder, 0o755)); err != nil {
			return err
		}
	}
	for _, j := range jobs {
		for _, row := range j.Lab.Rows {
			result := newRowResult(j, row)
			for _, name := range j.Lab.Programs {
				result.Programs[name] = newObservation(errors.New("the row was not completed"))
			}
			if err := result.write(dir); err != nil {
				return err
			}
		}
	}
	return nil
}

type cellKey struct{ server, row, program string }

// A cell has what a program's user saw in one row with one server, by the number of the pass.
type cell map[int]*observation

// readResults merges directories. For the same cell and pass, the last directory counts.
func readResults(dirs []string) (map[cellKey]cell, error) {
	cells := map[cellKey]cell{}
	for _, dir := range dirs {
		paths, err := filepath.Glob(dir + "/rows/*.json")
		if err != nil || len(paths) == 0 {
			return nil, errors.Join(fmt.Errorf("%s has no results", dir), err)
		}
		for _, path := range paths {
			var result rowResult
			encoded, err := os.ReadFile(path)
			if err == nil {
				err = json.Unmarshal(encoded, &result)
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			for name, seen := range result.Programs {
				key := cellKey{result.Server, result.Row, name}
				if cells[key] == nil {
					cells[key] = cell{}
				}
				cells[key][result.Pass] = seen
			}
		}
	}
	return cells, nil
}

// passes returns a figure for each pass that has a result. Seconds are rounded up.
func (c cell) passes(f figure) (values []float64) {
	for _, pass := range slices.Sorted(maps.Keys(c)) {
		if c[pass].Error == "" {
			values = append(values, math.Ceil(c[pass].Figures[f.name]))
		}
	}
	return values
}

func (c cell) worst(f figure) float64 { return slices.Max(append(c.passes(f), 0)) }

func (c cell) hasHarm() bool {
	return slices.ContainsFunc(allFigures, func(f figure) bool { return c.worst(f) > 0 })
}

// isComplete reports whether the cell was planned, and has a result in each pass.
func (c cell) isComplete() bool { return len(c) > 0 && len(c.passes(failedCalls)) == len(c) }

// String gives the worst pass of each figure.
func (c cell) String() string {
	var parts []string
	for _, f := range allFigures {
		if worst := c.worst(f); worst > 0 {
			parts = append(parts, fmt.Sprint(worst, " ", f.name))
		}
	}
	if !c.isComplete() {
		parts = append(parts, "no result")
	}
	if len(parts) == 0 {
		return "ok"
	}
	return strings.Join(parts, ", ")
}

// exceeds reports whether a figure of this cell is higher than in another one, beyond its margin.
func (c cell) exceeds(other cell, f figure) bool {
	limit := other.worst(f)
	if limit > 0 && f.margin > 0 {
		limit += f.margin + limit/10
	}
	return c.worst(f) > limit
}
