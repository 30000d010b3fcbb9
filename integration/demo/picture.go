package main

import (
	"fmt"
	"strings"
	"time"

	"systole/integration/namespaces/netlab"
)

// This file draws a power cut as the client saw it, for the README.

// The picture shows this much around the cut.
const shownBefore, shownAfter = 300 * time.Millisecond, 700 * time.Millisecond

// blackout is one power cut.
type blackout struct {
	at             time.Time
	dead, survivor string
}

const pictureFrame = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 760 170" width="760" height="170"
  font-family="sans-serif" font-size="13" fill="#222">
<rect width="760" height="170" rx="6" fill="#fff"/>
<text x="16" y="24" font-weight="bold">One client, one virtual IP. Each stroke is a page that arrived.</text>
%s</svg>
`

// draw returns an SVG with a lane for each machine.
func (b blackout) draw(answers []netlab.Answer) string {
	const left, width, stroke = 100, 630, 24
	x := func(sinceCut time.Duration) float64 {
		return left + width*float64(sinceCut+shownBefore)/float64(shownBefore+shownAfter)
	}
	var svg strings.Builder
	add := func(format string, args ...any) { fmt.Fprintf(&svg, format+"\n", args...) }
	for i, machine := range []string{b.dead, b.survivor} {
		top, strokes := 50+40*i, ""
		for _, a := range answers {
			if since := a.At.Sub(b.at); a.Body == machine && since >= -shownBefore && since <= shownAfter {
				strokes += fmt.Sprintf("M%.1f %dv%d", x(since), top, stroke)
			}
		}
		add(`<text x="16" y="%d">machine %s</text>`, top+17, machine)
		add(`<rect x="%d" y="%d" width="%d" height="%d" fill="#f1f1ee"/>`, left, top, width, stroke)
		add(`<path stroke="#17694f" stroke-width="1.5" d="%s"/>`, strokes)
	}
	add(`<path stroke="#b3261e" stroke-width="2" d="M%.1f 40v90"/>`, x(0))
	add(`<text x="%.1f" y="67" fill="#b3261e">%s loses power</text>`, x(0)+10, b.dead)
	for tick := -shownBefore; tick <= shownAfter; tick += 100 * time.Millisecond {
		add(`<path stroke="#888" d="M%.1f 124v8"/>`, x(tick))
		add(`<text x="%.1f" y="150" text-anchor="middle">%.1f s</text>`, x(tick), tick.Seconds())
	}
	return fmt.Sprintf(pictureFrame, svg.String())
}
