// Writes the laboratory's results as Markdown: tables, and lists of the cells that need attention.

package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A comparison has the results of all servers. Its lists have the order of the tables.
type comparison struct {
	cells                   map[cellKey]cell
	servers, rows, programs []string
}

// labReport fails if a cell has no result, or if a server is worse than etcd. Where etcd was not
// run, any harm counts as worse.
func labReport(dirs []string) (string, error) {
	cells, err := readResults(dirs)
	if err != nil {
		return "", err
	}
	if len(cells) == 0 {
		return "", errors.New("-report needs directories with results")
	}
	c := newComparison(cells)
	worse, missing := c.list(c.worseFigures), c.missing()
	text := fmt.Sprintf("Each cell shows the worst pass of: %s.\n", strings.Join(c.servers, " / "))
	text += "A single `ok` means no harm with any server. Bold means worse than etcd.\n"
	text += c.tables()
	text += section("Worse than etcd", worse)
	text += section("No better than etcd, although a quorum is healthy", c.list(c.equalFigures))
	text += section("No result", missing)
	if len(worse)+len(missing) > 0 {
		err = fmt.Errorf("%d cells are worse than allowed, and %d have no result",
			len(worse), len(missing))
	}
	return text, err
}

func newComparison(cells map[cellKey]cell) comparison {
	servers, used := map[string]bool{}, map[string]bool{}
	for key := range cells {
		servers[key.server], used[key.row], used[key.program] = true, true, true
	}
	isUnused := func(name string) bool { return !used[name] }
	return comparison{
		cells:    cells,
		servers:  slices.Sorted(maps.Keys(servers)),
		rows:     slices.DeleteFunc(labRowNames(), isUnused),
		programs: slices.DeleteFunc(programNames(), isUnused),
	}
}

func (c comparison) tables() (text string) {
	var headings []string
	columns := map[string][]string{}
	for _, name := range c.programs {
		heading := programNamed(name).table
		if columns[heading] == nil {
			headings = append(headings, heading)
		}
		columns[heading] = append(columns[heading], name)
	}
	for _, heading := range headings {
		programs := columns[heading]
		text += fmt.Sprintf("\n### %s\n\n| fault | %s |\n", heading, strings.Join(programs, " | "))
		text += strings.Repeat("|---", len(programs)+1) + "|\n"
		for _, row := range c.rows {
			text += "| " + row
			for _, name := range programs {
				text += " | " + c.tableCell(row, name)
			}
			text += " |\n"
		}
	}
	return text
}

func (c comparison) tableCell(row, program string) string {
	var parts []string
	for _, server := range c.servers {
		key := cellKey{server, row, program}
		switch {
		case c.cells[key] == nil:
			parts = append(parts, "not run")
		case len(c.worseFigures(key)) > 0:
			parts = append(parts, "**"+c.cells[key].String()+"**")
		default:
			parts = append(parts, c.cells[key].String())
		}
	}
	if !slices.ContainsFunc(parts, func(part string) bool { return part != "ok" }) {
		return "ok"
	}
	return strings.Join(parts, " / ")
}

func (c comparison) baselineOf(key cellKey) cell {
	return c.cells[cellKey{baseline, key.row, key.program}]
}

// worseFigures is empty if etcd was run for the cell, but has no result in any pass.
func (c comparison) worseFigures(key cellKey) (figures []figure) {
	if other := c.baselineOf(key); other != nil && len(other.passes(failedCalls)) == 0 {
		return nil
	}
	for _, f := range allFigures {
		if c.cells[key].exceeds(c.baselineOf(key), f) {
			figures = append(figures, f)
		}
	}
	return figures
}

// equalFigures returns the harm that both servers' users saw, although the cluster could serve.
func (c comparison) equalFigures(key cellKey) (figures []figure) {
	if key.server == baseline || labRowNamed(key.row).losesQuorum {
		return nil
	}
	own, other := c.cells[key], c.baselineOf(key)
	for _, f := range allFigures {
		if own.worst(f) > 0 && !own.exceeds(other, f) && !other.exceeds(own, f) {
			figures = append(figures, f)
		}
	}
	return figures
}

// keys returns the cells that were planned.
func (c comparison) keys() (keys []cellKey) {
	for _, program := range c.programs {
		for _, row := range c.rows {
			for _, server := range c.servers {
				if key := (cellKey{server, row, program}); c.cells[key] != nil {
					keys = append(keys, key)
				}
			}
		}
	}
	return keys
}

// list describes each cell for which choose returns figures, with the values of all passes.
func (c comparison) list(choose func(cellKey) []figure) (lines []string) {
	for _, key := range c.keys() {
		var parts []string
		for _, f := range choose(key) {
			part := fmt.Sprintf("%s: %s %v", f.name, key.server, c.cells[key].passes(f))
			if other := c.baselineOf(key); other != nil {
				part += fmt.Sprintf(", %s %v", baseline, other.passes(f))
			}
			parts = append(parts, part)
		}
		if len(parts) > 0 {
			line := fmt.Sprintf("%s, %s. %s", key.program, key.row, strings.Join(parts, "; "))
			lines = append(lines, line)
		}
	}
	return lines
}

// missing has one line for the programs that lack a result in a row for the same reason.
func (c comparison) missing() (lines []string) {
	programs := map[string][]string{}
	for _, key := range c.keys() {
		for pass, seen := range c.cells[key] {
			if seen.Error != "" {
				reason := strings.Join(strings.Fields(seen.Error), " ")
				line := fmt.Sprintf("%s, pass %d, %s: %s", key.server, pass, key.row, reason)
				programs[line] = append(programs[line], key.program)
			}
		}
	}
	for _, line := range slices.Sorted(maps.Keys(programs)) {
		affected := strings.Join(programs[line], ", ")
		if len(programs[line]) == len(c.programs) {
			affected = "all programs"
		}
		lines = append(lines, line+" ("+affected+")")
	}
	return lines
}

func section(heading string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return "\n### " + heading + "\n\n- " + strings.Join(lines, "\n- ") + "\n"
}
