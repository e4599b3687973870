// Draws the latency of puts over time as SVG, with one panel for each row.

package main

import (
	"cmp"
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
	"time"
)

// Sizes are in pixels.
const (
	panelsPerLine           = 4
	panelWidth, panelHeight = 212, 155
	areaWidth, areaHeight   = 150.0, 100.0
	leftMargin, topMargin   = 52, 76
	callsPerPoint           = 10
)

var colours = []string{"#0072b2", "#d55e00", "#009e73", "#cc79a7"}

type drawing struct{ strings.Builder }

func (d *drawing) add(format string, values ...any) { fmt.Fprintf(d, format+"\n", values...) }

func x(at time.Duration) float64 { return areaWidth * at.Seconds() / loadEnd.Seconds() }

// y is logarithmic, from 1 ms to 10 s.
func y(ms float64) float64 { return areaHeight * (1 - math.Log10(min(max(ms, 1), 1e4))/4) }

func plot(outcomes []outcome) string {
	byServer := func(o outcome) string { return o.Server }
	panels := groupBy(outcomes, func(o outcome) string { return o.Row })
	lines := (len(panels) + panelsPerLine - 1) / panelsPerLine
	var d drawing
	d.add(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="11">`,
		panelsPerLine*panelWidth+10, topMargin+lines*panelHeight-25)
	d.add(`<rect width="100%%" height="100%%" fill="white"/>`)
	d.add(`<text x="12" y="22" font-size="14" font-weight="bold">Latency of puts during a fault (lower is better)</text>`)
	d.add(`<text x="12" y="41" font-size="12" fill="#555">The slowest put of each 100 ms, by the time of its start, ` +
		`in the median run. Dots mark failed puts. The fault is shaded.</text>`)
	for i, runs := range groupBy(outcomes, byServer) {
		d.add(`<text x="%d" y="22" font-size="13" font-weight="bold" fill="%s">— %s</text>`,
			leftMargin+2*panelWidth+100*i, colours[i%len(colours)], html.EscapeString(runs[0].Server))
	}
	for at, panel := range panels {
		d.add(`<g transform="translate(%d %d)">`,
			leftMargin+at%panelsPerLine*panelWidth, topMargin+at/panelsPerLine*panelHeight)
		d.axes(rowNamed(panel[0].Server, panel[0].Row))
		for i, runs := range groupBy(panel, byServer) {
			d.medianRun(completed(runs), colours[i%len(colours)])
		}
		d.add("</g>")
	}
	d.add("</svg>")
	return d.String()
}

func (d *drawing) axes(r row) {
	d.add(`<text y="-10" font-weight="bold">%s</text>`, r.name)
	from, to := faultBegin, loadEnd
	switch {
	case r.disk == slowDisk:
		from = 0
	case r.begin == nil:
		to = from
	case r.end != nil:
		to = faultEnd
	}
	d.add(`<rect x="%.0f" width="%.0f" height="%.0f" fill="#f1f1f1"/>`, x(from), x(to-from), areaHeight)
	for power, label := range []string{"1 ms", "10 ms", "100 ms", "1 s", "10 s"} {
		height := y(math.Pow10(power))
		d.add(`<path d="M0 %.0fh%.0f" stroke="#ccc"/>`, height, areaWidth)
		d.add(`<text x="-5" y="%.0f" text-anchor="end">%s</text>`, height+4, label)
	}
	for at := time.Duration(0); at <= loadEnd; at += 5 * time.Second {
		d.add(`<text x="%.0f" y="%.0f" text-anchor="middle">%.0f s</text>`, x(at), areaHeight+17, at.Seconds())
	}
}

// medianRun draws the run whose slowest put is the median.
func (d *drawing) medianRun(runs []outcome, colour string) {
	if len(runs) == 0 {
		return
	}
	slices.SortFunc(runs, func(a, b outcome) int {
		return cmp.Compare(latency(a.Fault.Puts, 100), latency(b.Fault.Puts, 100))
	})
	var points []string
	for puts := range slices.Chunk(runs[len(runs)/2].Fault.Puts, callsPerPoint) {
		left, top := x(time.Duration(len(points))*callsPerPoint*interval), y(latency(puts, 100))
		points = append(points, fmt.Sprintf("%.1f,%.0f", left, top))
		if failures(puts) > 0 {
			d.add(`<circle cx="%.1f" cy="%.0f" r="2.5" fill="%s"/>`, left, top, colour)
		}
	}
	d.add(`<polyline points="%s" fill="none" stroke="%s" stroke-width="1.3"/>`, strings.Join(points, " "), colour)
}
