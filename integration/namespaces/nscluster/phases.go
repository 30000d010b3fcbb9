package nscluster

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// logged has the needed parts of a line in a daemon's log.
type logged struct {
	Time time.Time     `json:"time"`
	Msg  string        `json:"msg"`
	Took time.Duration `json:"took"`
	To   any           `json:"to"` // the new state of a pair, among other things
}

// MarksSince reads from the daemons' logs how a fault at the time since was handled: when the loss was noticed
// ("detect"), when the node was proved silent ("prove"), when the transition began ("decide"), and when the first
// resource was started ("start").
func (c *Cluster) MarksSince(since time.Time) map[string]time.Time {
	marks := map[string]time.Time{}
	var transitions []time.Time
	c.eachLogged(since, func(l logged) {
		if l.Msg == "transition started" {
			transitions = append(transitions, l.Time)
		}
		if l.Msg == pairChanged {
			l.Msg = fmt.Sprint(pairChanged, " to ", l.To)
		}
		name, ok := markOf[l.Msg]
		if first, seen := marks[name]; ok && (!seen || l.Time.Before(first)) {
			marks[name] = l.Time
		}
	})
	for _, began := range transitions {
		if began.Before(marks["start"]) && began.After(marks["decide"]) {
			marks["decide"] = began
		}
	}
	return marks
}

const pairChanged = "the pair's state has changed"

// markOf has the log messages that end each phase.
var markOf = map[string]string{
	"node lost": "detect",
	"a node is not responding; waiting for it to return": "detect",
	"elected DC": "detect",
	"the lost node's lease has expired, so its virtual IPs are no longer active": "prove",
	"the lost node's resources are now known to be stopped":                      "prove",
	"resource started":              "start",
	pairChanged + " to provisional": "prove",
	pairChanged + " to proven":      "prove",
}

// CountSince returns for each message how often the daemons have logged it after since.
func (c *Cluster) CountSince(since time.Time, messages ...string) []int {
	counts := make([]int, len(messages))
	c.eachLogged(since, func(l logged) {
		if i := slices.Index(messages, l.Msg); i >= 0 {
			counts[i]++
		}
	})
	return counts
}

// eachLogged calls do for every line that the daemons have logged after since.
func (c *Cluster) eachLogged(since time.Time, do func(logged)) {
	for _, n := range c.Nodes {
		f, err := os.Open(filepath.Join(n.Dir, "systoled.log"))
		if err != nil {
			continue // a node that never ran has no log
		}
		lines := bufio.NewScanner(f)
		for lines.Scan() {
			if bytes.Contains(lines.Bytes(), []byte(`"event":`)) {
				continue // every node logs the events of all, so they are most of a large cluster's lines
			}
			var l logged
			if json.Unmarshal(lines.Bytes(), &l) == nil && l.Time.After(since) {
				do(l)
			}
		}
		f.Close()
	}
}
