// What the user of one program saw during one row, and the steady calls that many programs get.

package main

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"
)

const callsPerSecond = 2

type observation struct {
	// Figures has the harm by the name of its figure. A missing figure is 0.
	Figures map[string]float64
	// Calls counts the calls of the steady load. Slowest is the longest of them, in seconds.
	Calls   int     `json:",omitempty"`
	Slowest float64 `json:",omitempty"`
	Events  []event `json:",omitempty"`
	// Error says why the program has no result.
	Error string `json:",omitempty"`

	lock    sync.Mutex
	faultAt time.Time
	err     error
}

// An event explains a figure, or records an error that the program has survived.
type event struct {
	// At is the time since the planned start of the fault, in seconds.
	At   float64
	Text string
}

func newObservation(err error) *observation {
	o := &observation{Figures: map[string]float64{}}
	o.setError(err)
	return o
}

func (o *observation) setError(err error) {
	if o.err = err; err != nil {
		o.Error = err.Error()
	}
}

func (o *observation) add(f figure, amount float64) {
	o.lock.Lock()
	defer o.lock.Unlock()
	if amount > 0 {
		o.Figures[f.name] += amount
	}
}

func (o *observation) note(format string, values ...any) {
	o.lock.Lock()
	defer o.lock.Unlock()
	at := math.Round(time.Since(o.faultAt).Seconds()*100) / 100
	o.Events = append(o.Events, event{at, fmt.Sprintf(format, values...)})
}

// count adds one to a figure, and notes the reason.
func (o *observation) count(f figure, format string, values ...any) {
	o.add(f, 1)
	o.note("%s: %s", f.name, fmt.Sprintf(format, values...))
}

// sendCalls begins calls at a steady rate, also while earlier ones wait. Otherwise a quick error
// would count more often than a slow one. A call fails after 10 s at the latest.
func (o *observation) sendCalls(t trial, perSecond int, call func(context.Context, int) error) {
	var open sync.WaitGroup
	ticker := time.NewTicker(time.Second / time.Duration(perSecond))
	defer ticker.Stop()
	for number := 0; t.Err() == nil; number++ {
		open.Go(func() {
			began := time.Now()
			err := once(func(ctx context.Context) error { return call(ctx, number) })
			took := time.Since(began).Seconds()
			if err != nil {
				o.count(failedCalls, "call %d after %.2f s: %v", number, took, err)
			}
			o.lock.Lock()
			defer o.lock.Unlock()
			o.Calls++
			o.Slowest = max(o.Slowest, took)
		})
		<-ticker.C
	}
	open.Wait()
}
