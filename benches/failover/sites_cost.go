// What a distant witness or standby costs in a healthy cluster, and how soon a standby serves.

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	costRow = "cost"
	// The steady load has this many puts of random values in each millisecond.
	putsPerMilli = 2
	valueBytes   = 256
	steadyTime   = 30 * time.Second
	// The headers of IP and TCP, which count as traffic.
	headerBytes = 52

	costHeader = "| condition | server | runs | put p50 | get p50 | last member's CPU, % of m1's " +
		"| its traffic, % of m1's | growth of its files, bytes | standby's longest lag " +
		"| standby serves after |"
)

// A costResult compares the last member with member 1, which is a full follower.
type costResult struct {
	PutMillis, GetMillis       float64
	CPUPercent, TrafficPercent float64
	GrowthBytes                float64
	// These two are 0 without a standby.
	LagMillis, RecoveryMillis float64
}

func (r costResult) figures() []float64 {
	return []float64{r.PutMillis, r.GetMillis, r.CPUPercent, r.TrafficPercent, r.GrowthBytes,
		r.LagMillis, r.RecoveryMillis}
}

func measureCost(c *cluster) (result costResult, err error) {
	size := 3
	if c.Server == standby {
		size++
	}
	if err := c.prepare(); err != nil {
		return result, err
	}
	if err := c.start(size, peerPort, sharedDisk); err != nil {
		return result, err
	}
	if err := c.elect(0); err != nil {
		return result, err
	}
	client, err := connect(0, 1)
	if err != nil {
		return result, err
	}
	time.Sleep(settleTime)
	puts, gets := sendLoad(direct{client})
	result.PutMillis, result.GetMillis = latency(puts, 50), latency(gets, 50)

	last := size - 1
	followerBefore, lastBefore := c.usage(1), c.usage(last)
	var running sync.WaitGroup
	var lagErr error
	if c.Server == standby {
		running.Go(func() { result.LagMillis, lagErr = longestLag(last) })
	}
	failed := sendSteadyLoad(direct{client}) + failures(puts) + failures(gets)
	running.Wait()
	follower, distant := c.usage(1).since(followerBefore), c.usage(last).since(lastBefore)
	result.CPUPercent = 100 * distant.cpu / follower.cpu
	result.TrafficPercent = 100 * distant.traffic / follower.traffic
	result.GrowthBytes = distant.files
	if err := errors.Join(lagErr, follower.err, distant.err); err != nil {
		return result, err
	}
	if failed > 0 {
		return result, fmt.Errorf("%d calls have failed", failed)
	}
	if c.Server == standby {
		result.RecoveryMillis, err = c.recoverFrom(last)
	}
	return result, err
}

// sendSteadyLoad returns the number of puts that have failed.
func sendSteadyLoad(target direct) int {
	var open sync.WaitGroup
	var failed atomic.Int64
	start := time.Now()
	for i := range putsPerMilli * int(steadyTime/time.Millisecond) {
		time.Sleep(time.Until(start.Add(time.Duration(i/putsPerMilli) * time.Millisecond)))
		open.Go(func() {
			value := make([]byte, valueBytes)
			rand.Read(value)
			err := once(func(ctx context.Context) error {
				_, err := target.client.Put(ctx, loadKey(i), string(value))
				return err
			})
			if err != nil {
				failed.Add(1)
			}
		})
	}
	open.Wait()
	return int(failed.Load())
}

// A usage has the nanoseconds of CPU, the bytes of peer traffic and the bytes of files of a member.
type usage struct {
	cpu, traffic, files float64
	err                 error
}

func (u usage) since(before usage) usage {
	return usage{u.cpu - before.cpu, u.traffic - before.traffic, u.files - before.files,
		errors.Join(u.err, before.err)}
}

func (c *cluster) usage(member int) (u usage) {
	pid := c.processes[member].Pid
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	for _, path := range threads {
		// A thread that has ended meanwhile has no file.
		if text, err := os.ReadFile(path); err == nil {
			u.cpu += firstNumber(`^(\d+)`, text)
		}
	}
	filter := fmt.Sprintf("( sport >= :%d and sport < :%d ) or ( dport >= :%[1]d and dport < :%[2]d )",
		peerPort, hiddenPort)
	sockets, err := exec.Command("ss", "--tcp", "--numeric", "--info", "--oneline", "--processes",
		filter).Output()
	for line := range strings.Lines(string(sockets)) {
		if strings.Contains(line, fmt.Sprintf("pid=%d,", pid)) {
			u.traffic += firstNumber(`bytes_sent:(\d+)`, []byte(line))
			u.traffic += firstNumber(`bytes_received:(\d+)`, []byte(line))
			u.traffic += headerBytes * firstNumber(`\bsegs_out:(\d+)`, []byte(line))
			u.traffic += headerBytes * firstNumber(`\bsegs_in:(\d+)`, []byte(line))
		}
	}
	addSize := func(_ string, entry fs.DirEntry, err error) error {
		// The member may have just replaced this file.
		if err == nil && !entry.IsDir() {
			if info, err := entry.Info(); err == nil {
				u.files += float64(info.Size())
			}
		}
		return err
	}
	u.err = errors.Join(err, filepath.WalkDir(c.home(member), addSize))
	return u
}

// firstNumber returns the number in the pattern's group, or 0 if the text has none.
func firstNumber(pattern string, text []byte) float64 {
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		return 0
	}
	number, _ := strconv.ParseFloat(string(match[1]), 64)
	return number
}

// longestLag reads the standby's own measurement during the steady load.
func longestLag(member int) (longest float64, err error) {
	for began := time.Now(); time.Since(began) < steadyTime; time.Sleep(170 * time.Millisecond) {
		response, err := http.Get(url(clientPort+member) + "/metrics")
		if err != nil {
			return 0, err
		}
		page, err := io.ReadAll(response.Body)
		if err := errors.Join(err, response.Body.Close()); err != nil {
			return 0, err
		}
		lag := firstNumber(`\nquorate_standby_lag_seconds (\S+)`, page)
		if lag == 0 {
			return 0, errors.New("the standby shows no lag")
		}
		longest = max(longest, 1000*lag)
	}
	return longest, nil
}

// recoverFrom kills the first site. It returns the time from the command to the standby's first write.
func (c *cluster) recoverFrom(member int) (float64, error) {
	if err := signal(syscall.SIGKILL, member)(c); err != nil {
		return 0, err
	}
	if err := c.awaitLog(member, "--without-silent"); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := c.quorate("recover", "in-place", c.home(member)+"/data", "--without-silent"); err != nil {
		return 0, err
	}
	client, err := connect(member)
	if err != nil {
		return 0, err
	}
	err = eventually(func(ctx context.Context) error { return put(ctx, client, readKey) })
	return millis(time.Since(began)), err
}
