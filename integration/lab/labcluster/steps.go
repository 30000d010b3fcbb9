package labcluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// step is something that the cluster did, and when it ended. took is zero if it is not known.
type step struct {
	at   time.Time
	took time.Duration
	text string
}

// Steps returns what the cluster has done after since, from the daemons' logs. There is a line for each start and
// stop of a resource, and for each lost or fenced node. A line has the seconds since since, and how long the step took.
func (c *Cluster) Steps(since time.Time) string {
	var steps []step
	for _, n := range c.Nodes {
		for line := range strings.Lines(n.Log(logName)) {
			var l struct {
				Time                   time.Time
				Msg, Rsc, Event, Level string
				Took                   time.Duration
			}
			if json.Unmarshal([]byte(line), &l) != nil || l.Time.Before(since) {
				continue
			}
			s := step{l.Time, l.Took, l.Msg}
			switch {
			case l.Rsc != "" && l.Took > 0:
				s.text = strings.Replace(l.Msg, "resource", l.Rsc, 1) + " on " + n.Name
			case l.Event == "" || l.Level != "WARN": // not important, or already in another line
				continue
			}
			if !slices.ContainsFunc(steps, func(o step) bool { return o.took == 0 && o.text == s.text }) { // all nodes log the same event
				steps = append(steps, s)
			}
		}
	}
	slices.SortStableFunc(steps, func(a, b step) int { return a.at.Compare(b.at) })
	var b strings.Builder
	for _, s := range steps {
		took := ""
		if s.took > 0 {
			took = fmt.Sprintf("%.2f s", s.took.Seconds())
		}
		fmt.Fprintf(&b, "%7.2f s %8s  %s\n", s.at.Sub(since).Seconds(), took, s.text)
	}
	return b.String()
}
