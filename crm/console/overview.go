package console

import (
	"cmp"
	"net"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/control/pair"
	"systole/crm/view/display"
	"systole/crm/view/incident"
	"systole/crm/view/verdict"
	"systole/resources"
)

// This file builds the JSON model of the console's first page: the problems, and a table of resources by nodes.

// Level is the severity of a node, resource or problem, which the page shows as a colour and a sign.
type Level string

// These are the levels, from harmless to urgent.
const (
	Fine Level = "fine"
	Off  Level = "off"  // does not run
	Old  Level = "old"  // the last known state; this node cannot see the current one
	Busy Level = "busy" // the cluster is working on it
	Warn Level = "warn" // degraded, or put into maintenance
	Bad  Level = "bad"  // a service is down, or may be
)

var levels = []Level{Fine, Off, Old, Busy, Warn, Bad}

func worse(a, b Level) Level { return levels[max(slices.Index(levels, a), slices.Index(levels, b))] }

func levelOf(p problem.Problem) Level {
	if p.Severity == problem.Critical {
		return Bad
	}
	return Warn
}

// Overview is everything that the first page shows.
type Overview struct {
	Cluster  string        `json:"cluster"`
	Node     string        `json:"node"` // the node that serves this console
	DC       string        `json:"dc"`
	Version  string        `json:"version"` // of the configuration
	ReadOnly bool          `json:"read_only"`
	State    verdict.State `json:"state"`
	Level    Level         `json:"level"`
	Headline string        `json:"headline"`
	Problems []Problem     `json:"problems"` // worst first
	// Incidents group the problems by service or node, the worst first. The page lists these.
	Incidents []Incident `json:"incidents"`
	// Notes are the daemon's warnings. They do not count for the headline.
	Notes []string `json:"notes,omitempty"`
	Work  Work     `json:"work"`
	Nodes []Node   `json:"nodes"`
	Rows  []Row    `json:"rows"`
	// Pair describes the state of a two-node cluster.
	Pair     string `json:"pair,omitempty"`
	Failover string `json:"failover,omitempty"` // the forecast in one line
	Farm     string `json:"farm,omitempty"`     // one line on the nodes' roles in a load-balanced web farm
}

// Problem is one of the daemon's problems, with what the page adds to it.
type Problem struct {
	problem.Problem
	Key    string          `json:"id"`
	Level  Level           `json:"level"`
	Advice incident.Advice `json:"advice"`
	// Request is the action of its button; nil if the console cannot help.
	Request *Request `json:"wish,omitempty"`
}

// Incident groups the problems of one service or node.
type Incident struct {
	Key     string    `json:"id"` // the key of the incident's worst problem
	Level   Level     `json:"level"`
	Summary string    `json:"summary"`
	Since   time.Time `json:"since,omitzero"`
	// Causes are the keys of its problems, the root cause first.
	Causes []string `json:"causes"`
}

func incidentsOf(problems []problem.Problem) []Incident {
	all := []Incident{}
	for _, in := range incident.Group(problems) {
		shown := Incident{Key: in.ID(), Level: levelOf(in.Problem), Summary: in.Summary, Since: in.Since}
		for _, p := range in.Causes {
			shown.Causes = append(shown.Causes, p.ID())
		}
		all = append(all, shown)
	}
	return all
}

// Work describes the running transition.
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

// Node is a column of the overview's table.
type Node struct {
	Name  string `json:"name"`
	Level Level  `json:"level"`
	State string `json:"state"`
	// AsOf is the time of the column's data if its level is [Old].
	AsOf time.Time `json:"as_of,omitzero"`
	// Host is the address for a link to that node's console, and Port is its port; 0 if it has none.
	Host        string `json:"host,omitempty"`
	Port        int    `json:"port,omitempty"`
	Online      bool   `json:"online,omitempty"`
	Standby     bool   `json:"standby,omitempty"`
	Maintenance bool   `json:"maintenance,omitempty"`
	// Unready has the keys of the problems that make this node a bad target for a move, whichever resource they concern.
	Unready []string `json:"unready,omitempty"`

	unknown bool // the node is lost and not fenced, so its resources may still be running
}

// Row is a resource. A group or clone comes before its members.
type Row struct {
	ID    string `json:"id"`
	Name  string `json:"name"` // the name to display
	Kind  string `json:"kind"`
	Agent string `json:"agent,omitempty"`
	Label string `json:"label,omitempty"` // its addresses and units
	In    string `json:"in,omitempty"`    // the row of which it is a member
	// Parts are the primitives of which it consists.
	Parts []string `json:"parts"`
	// Level is that of its worst problem, if it has one.
	Level     Level  `json:"level"`
	State     string `json:"state,omitempty"`   // the state of the resource as a whole, such as "stopped on purpose"
	Stopped   bool   `json:"stopped,omitempty"` // on purpose
	Unmanaged bool   `json:"unmanaged,omitempty"`
	Failed    bool   `json:"failed,omitempty"`
	// Offers are the actions for which it has a button, as in [Request.Do].
	Offers []string `json:"offers,omitempty"`
	Cells  []Cell   `json:"cells"` // one for each of [Overview.Nodes]
}

// Cell is the state of a resource on a node. It is zero if the resource is not active there.
type Cell struct {
	Level Level  `json:"level,omitempty"`
	State string `json:"state,omitempty"`
	Offer string `json:"offer,omitempty"` // the action that would bring the resource here
	Lag   *int   `json:"lag,omitempty"`   // of a database replica, in seconds
}

// buildOverview combines the cluster's state with the daemon's status and verdict. healthy is the headline if all is well.
func buildOverview(board display.Board, healthy string, st api.Status, judged verdict.Verdict) Overview {
	problems := judged.Problems
	overview := Overview{
		Cluster: st.Cluster, Node: st.Node, DC: st.DC, Version: board.Version[:strings.LastIndex(board.Version, ".")], ReadOnly: st.ReadOnly, State: judged.State,
		Problems: []Problem{}, Notes: problem.Unquoted(problems, st.Warnings), Nodes: []Node{}, Work: workOf(st.Transition),
	}
	if board.Danger != "" {
		overview.Notes = append(overview.Notes, "Data is not protected: "+board.Danger)
	}
	if st.Pair != nil {
		overview.Pair = "Pair: " + pair.Describe(st.Pair.State, st.Pair.Peer) + "."
	}
	for _, p := range problems {
		overview.Problems = append(overview.Problems, Problem{p, p.ID(), levelOf(p), incident.AdviceOn(p), requestFor(p)})
	}
	for _, n := range board.Nodes {
		if n.Kind != "ping" {
			node := nodeOf(n, st, problems)
			node.Unready = problemsAgainstMove(n.Name, board, problems)
			overview.Nodes = append(overview.Nodes, node)
		}
	}
	overview.Incidents = incidentsOf(problems)
	overview.Rows = rowsOf(board, overview.Nodes, problems)
	switch {
	case judged.State != verdict.OK:
		overview.Level, overview.Headline = overview.Incidents[0].Level, overview.Incidents[0].Summary
	case overview.Work.Why != "":
		overview.Level, overview.Headline = Busy, "The cluster is making changes"
	default:
		overview.Level, overview.Headline = Fine, healthy
	}
	return overview
}

func problemsAgainstMove(node string, b display.Board, problems []problem.Problem) (keys []string) {
	for _, p := range problems {
		affected := func(r display.ResourceState) bool {
			return p.SpeaksAgainst(r.ID, node) && !strings.HasPrefix(r.Agent, "stonith:")
		}
		if slices.ContainsFunc(b.Resources, affected) {
			keys = append(keys, p.ID())
		}
	}
	return keys
}

func nodeOf(n display.NodeState, st api.Status, problems []problem.Problem) Node {
	out := Node{Name: n.Name, Level: Fine, State: "online", Online: n.Online, Standby: n.Standby, Maintenance: n.Maintenance}
	for _, member := range st.Nodes {
		if member.Name == n.Name && !member.Witness {
			out.Host, _, _ = net.SplitHostPort(member.Address) // without an address there is no link
		}
	}
	switch {
	case !n.Online && !n.Clean:
		out.State, out.Level, out.unknown = "LOST", Bad, true
	case !n.Clean:
		out.State, out.Level = "to be fenced", Bad
	case !n.Online && n.State == "pending":
		out.State, out.Level = "joining", Busy
	case !n.Online:
		out.State, out.Level = "offline", Warn
	case n.Leaving:
		out.State, out.Level = "leaving", Busy
	case n.Maintenance:
		out.State, out.Level = "maintenance", Warn
	case n.Standby:
		out.State, out.Level = "standby", Off
	}
	if cause, outdated := problem.Obscuring(problems, st.Node, n.Name); outdated { // for example, this node has lost quorum
		out.State, out.Level, out.AsOf, out.Online = "was "+out.State, Old, cause.Since, false
		if slices.Contains(cause.Nodes, n.Name) {
			out.State = "LOST"
		}
	}
	return out
}

// tasks maps each agent action to its phrase in a sentence such as "web is starting on a".
var tasks = map[string]string{
	string(resources.ActionStart): "is starting", string(resources.ActionStop): "is stopping", string(resources.ActionMonitor): "is being checked",
	string(resources.ActionPromote): "is being promoted", string(resources.ActionDemote): "is being demoted", string(resources.ActionNotify): "is being notified",
	string(resources.ActionMigrateTo): "is migrating from", string(resources.ActionMigrateFrom): "is migrating to",
	string(resources.ActionReload): "is reloading", string(resources.ActionReloadAgent): "is reloading",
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
		case a.Task == string(resources.ActionMigrateTo), a.Task == string(resources.ActionMigrateFrom):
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
