package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/display"
	"systole/resources"
)

// Level is how much something needs a person.
type Level string

// The levels, from not at all to now.
const (
	Fine Level = "fine"
	Off  Level = "off"  // as somebody wished
	Busy Level = "busy" // the cluster is at work on it
	Warn Level = "warn" // degraded, or held by a person
	Bad  Level = "bad"  // a service is away, or may be
)

var levels = []Level{Fine, Off, Busy, Warn, Bad}

func worse(a, b Level) Level { return levels[max(slices.Index(levels, a), slices.Index(levels, b))] }

// Picture is all that the first page shows.
type Picture struct {
	Cluster  string    `json:"cluster"`
	Node     string    `json:"node"` // the one that answers
	DC       string    `json:"dc"`
	Version  string    `json:"version"`
	ReadOnly bool      `json:"read_only"`
	Level    Level     `json:"level"`
	Headline string    `json:"headline"`
	Problems []Problem `json:"problems"` // worst first
	Work     Work      `json:"work"`
	Nodes    []Node    `json:"nodes"`
	Rows     []Row     `json:"rows"`
	// Maintenance: the cluster keeps its hands off everything.
	Maintenance bool `json:"maintenance"`
	// Pair says how the two machines of a pair stand, unless that is among the problems.
	Pair string `json:"pair,omitempty"`
}

// Problem is something wrong, and what happens about it.
type Problem struct {
	Level    Level     `json:"level"`
	What     string    `json:"what"`
	Then     string    `json:"then,omitempty"`
	Resource string    `json:"resource,omitempty"`
	Node     string    `json:"node,omitempty"`
	Since    time.Time `json:"since,omitzero"`
	// Failure is an operation that failed, which a person may clean up.
	Failure bool `json:"failure,omitempty"`
}

// Work is what the cluster does now.
type Work struct {
	Why     string   `json:"why,omitempty"` // the cause of the running transition, empty at rest
	Waiting []string `json:"waiting,omitempty"`
	Steps   []Step   `json:"steps,omitempty"`
}

// Step is an action that has begun.
type Step struct {
	Text  string    `json:"text"`
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`
}

// Node is a column of the board.
type Node struct {
	Name        string `json:"name"`
	Level       Level  `json:"level"`
	State       string `json:"state"`
	Standby     bool   `json:"standby,omitempty"`
	Maintenance bool   `json:"maintenance,omitempty"`
}

// Row is a resource. A group or clone comes before its members.
type Row struct {
	ID    string `json:"id"`
	Kind  string `json:"kind"`
	Agent string `json:"agent,omitempty"`
	Depth int    `json:"depth,omitempty"`
	Level Level  `json:"level"`
	State string `json:"state,omitempty"` // what the cells do not say
	// Stopped, Unmanaged and Moved (or banned from a node) are what a person may take back.
	Stopped   bool   `json:"stopped,omitempty"`
	Unmanaged bool   `json:"unmanaged,omitempty"`
	Moved     bool   `json:"moved,omitempty"`
	Cells     []Cell `json:"cells"` // one for each of [Picture.Nodes]
}

// Cell is a resource on a node; the zero value is one that is not there.
type Cell struct {
	Level Level  `json:"level,omitempty"`
	State string `json:"state,omitempty"`
}

// draw makes the picture of a cluster from its state and what the daemon says of it.
func draw(b display.Board, st api.Status) Picture {
	p := Picture{
		Cluster: st.Cluster, Node: st.Node, DC: cmp.Or(st.DC, b.DC), Version: b.Version, ReadOnly: st.ReadOnly, Level: Fine,
		Maintenance: b.Maintenance, Problems: []Problem{}, Nodes: []Node{}, Rows: []Row{}, Work: workOf(st.Transition),
	}
	if st.Pair != nil && !st.Pair.Trouble {
		p.Pair = st.Pair.Sentence
	}
	for _, n := range b.Nodes {
		if n.Kind != "ping" {
			p.Nodes = append(p.Nodes, nodeOf(n))
		}
	}
	p.Rows = append(p.Rows, rowsOf(b, p.Nodes)...)
	p.Problems = append(p.Problems, problemsOf(b, st, p)...)
	for _, x := range p.Problems {
		p.Level = worse(p.Level, x.Level)
	}
	if p.Work.Why != "" {
		p.Level = worse(p.Level, Busy)
	}
	p.Headline = headline(p)
	return p
}

func nodeOf(n display.NodeState) Node {
	out := Node{Name: n.Name, Level: Fine, State: "online", Standby: n.Standby, Maintenance: n.Maintenance}
	switch {
	case lost(n):
		out.State, out.Level = "lost", Bad
	case !n.Clean:
		out.State, out.Level = "to be fenced", Bad
	case !n.Online && n.State == "pending":
		out.State, out.Level = "joining", Busy
	case !n.Online:
		out.State, out.Level = "off", Warn
	case n.Leaving:
		out.State, out.Level = "leaving", Busy
	case n.Maintenance:
		out.State, out.Level = "maintenance", Warn
	case n.Standby:
		out.State, out.Level = "standby", Off
	}
	return out
}

// lost says that a node is away and may still run something.
func lost(n display.NodeState) bool { return !n.Online && !n.Clean }

// tasks are what agents do, as people say it of a resource on a node.
var tasks = map[string]string{
	string(resources.ActionStart): "starts", string(resources.ActionStop): "stops", string(resources.ActionMonitor): "is checked",
	string(resources.ActionPromote): "is promoted", string(resources.ActionDemote): "is demoted", string(resources.ActionNotify): "is told what happens",
	string(resources.ActionMigrateTo): "moves away from", string(resources.ActionMigrateFrom): "moves to",
	string(resources.ActionReload): "reloads", string(resources.ActionReloadAgent): "reloads",
}

func workOf(t api.TransitionStatus) Work {
	if t.State != api.TransitionRunning && t.State != api.TransitionWaiting {
		return Work{}
	}
	w := Work{Why: cmp.Or(t.Trigger, "a change"), Waiting: t.Waiting}
	for _, a := range t.Awaited {
		s := Step{Since: a.Since, Until: a.Until}
		switch task := tasks[a.Task]; {
		case a.Resource == "" && a.Task == "stonith":
			s.Text = a.Node + " is being fenced"
		case strings.HasPrefix(task, "moves"):
			s.Text = a.Resource + " " + task + " " + a.Node
		case task != "":
			s.Text = a.Resource + " " + task + " on " + a.Node
		default:
			s.Text = strings.TrimSpace(a.Resource+" "+a.Task) + " on " + a.Node
		}
		w.Steps = append(w.Steps, s)
	}
	return w
}

func headline(p Picture) string {
	bad := 0
	for _, x := range p.Problems {
		if x.Level == Bad {
			bad++
		}
	}
	switch {
	case bad == 1:
		return p.Problems[0].What
	case bad > 1:
		return fmt.Sprintf("%d things need attention", bad)
	case p.Work.Why != "":
		return "The cluster is at work"
	case len(p.Problems) > 0:
		return "Everything runs, with remarks"
	case len(p.Rows) == 0:
		return "Nothing is configured yet"
	}
	return "Everything runs"
}
