// Package monitor is the live screen of a cluster, `crm monitor`.
//
// Its core is pure: [Model.Update] makes of the state and something that happened the next
// state and what is to be done, and [Model.View] makes the lines of the screen. Run owns the
// terminal and carries out what the core asks for.
//
// Nothing is changed without a question that was answered with yes, and the question says
// first what the change will do. No control character of a name or message reaches the terminal.
package monitor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/problem"
	"systole/crm/service/lvs"
	"systole/crm/view/display"
)

// Snapshot are what the cluster said at one moment.
type Snapshot struct {
	// Calm is the headline while there are no problems.
	Calm     string
	Failover string // the forecast in one line
	Farm     string // who does what in a web farm
	Board    display.Board
	Status   api.Status
	// Problems are all that is wrong, the worst first. The screen finds none itself.
	Problems []problem.Problem
	// Weights are what every node is to take of the load.
	Weights []lvs.Weight
	// Events are the newest, in their order.
	Events []api.HistoryEvent
}

// Model is the state of the screen. The zero value has not heard of the cluster yet.
type Model struct {
	now      time.Time
	snapshot *Snapshot
	polledAt time.Time // when facts came
	// unreachableSince is since when the cluster does not answer, zero while it does; why is what stands in its way.
	unreachableSince  time.Time
	unreachableReason string

	directors      directorState
	filter         filter
	resource, node string // what is chosen, by name, so that it stays chosen while others come and go
	page           *page  // stands in place of the board
	confirmation   *confirmation
	message        string // what came of the last action
	lastRequest    int    // numbers the requests, so that late answers are known as such
	lastAction     int    // number of the last action: what comes of it is said, whatever was pressed since
}

// page is a text over the whole screen.
type page struct {
	title   string
	lines   []string
	top     int
	waiting int // number of the request that will bring the text, 0 when it is there
}

// confirmation is an action that waits for a yes.
type confirmation struct {
	text    string   // what is asked
	command []string // of crm
	lines   []string // what it will do
	waiting int
	refused bool // it cannot be done, and lines say why
}

// Event is what the screen reacts to.
type Event interface{ event() }

// The happenings.
type (
	// Key is a key that was pressed: a character, or up, down, left, right, pgup, pgdn, home, end, enter, tab, esc, backspace.
	Key string
	// Polled is an answer of the cluster.
	Polled struct {
		Snapshot *Snapshot
		At       time.Time
	}
	// PollFailed says that the cluster does not answer.
	PollFailed struct {
		Why string
		At  time.Time
	}
	// DirectorsPolled is what the directors said. Why says what is missing in it; without Nodes nothing came.
	DirectorsPolled struct {
		Nodes []api.NodeDirectors
		Why   string
	}
	// Tick is time that passed.
	Tick time.Time
	// Answer is what came of an [Effect] with the same number.
	Answer struct {
		Number int
		Text   string
		Failed bool
	}
)

func (Key) event()             {}
func (Polled) event()          {}
func (PollFailed) event()      {}
func (DirectorsPolled) event() {}
func (Tick) event()            {}
func (Answer) event()          {}

// Effect is something for the loop to do. It answers with [Answer] and the number.
type Effect struct {
	Number int
	// Command is one of crm.
	Command []string
	// Events asks for what happened in the cluster instead, Log for the daemon's log on this node.
	Events, Log bool
	// Directors asks for the directors, which is answered with [Balanced].
	Directors bool
	Quit      bool
}

// staleAfter is how old facts may be before the screen says so. A daemon that hangs gives no error.
const staleAfter = 5 * time.Second

// Update is the next state, and what is to be done for it.
func (m Model) Update(h Event) (Model, []Effect) {
	switch h := h.(type) {
	case Tick:
		m.now = time.Time(h)
		if m.snapshot != nil && m.unreachableSince.IsZero() && m.now.Sub(m.polledAt) > staleAfter {
			m.unreachableSince, m.unreachableReason = m.polledAt, "systoled accepts requests, but does not answer them"
		}
	case Polled:
		if !m.unreachableSince.IsZero() {
			m.message = ""
		}
		m.now, m.snapshot, m.polledAt, m.unreachableSince, m.unreachableReason = h.At, h.Snapshot, h.At, time.Time{}, ""
		m.fixSelection()
		return m.pollDirectors()
	case DirectorsPolled:
		m.directors.update(h)
	case PollFailed:
		m.now, m.unreachableReason = h.At, h.Why
		if m.unreachableSince.IsZero() {
			m.unreachableSince = h.At
		}
	case Answer:
		return m.onAnswer(h), nil
	case Key:
		switch {
		case m.confirmation != nil:
			return m.onConfirmKey(h)
		case m.page != nil:
			return m.onPageKey(h)
		case m.filter.typing && h != "ctrl-c":
			return m.onSearchKey(h), nil
		}
		return m.onBoardKey(h)
	}
	return m, nil
}

// onSearchKey is a key in the search line. The choice goes to the first resource with the text in its own name, not to its group.
func (m Model) onSearchKey(k Key) Model {
	m.filter = m.filter.typed(k)
	m.fixSelection()
	rows, text := m.rows(), strings.ToLower(m.filter.text)
	if i := slices.IndexFunc(rows, func(id string) bool { return strings.Contains(strings.ToLower(id), text) }); i >= 0 && text != "" {
		m.resource = rows[i]
	}
	return m
}

// fixSelection keeps the choice among what there is.
func (m *Model) fixSelection() {
	if rows := m.rows(); !slices.Contains(rows, m.resource) {
		if m.resource = m.topOf(m.resource); !slices.Contains(rows, m.resource) {
			m.resource = first(rows)
		}
	}
	if nodes := m.nodes(); !slices.Contains(nodes, m.node) {
		m.node = first(nodes)
	}
}

func first(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return names[0]
}

func (m Model) rows() (ids []string) {
	for _, r := range m.filter.shown(m.snapshot) {
		ids = append(ids, r.ID)
	}
	return ids
}

func (m Model) nodes() (names []string) {
	if m.snapshot != nil {
		for _, n := range m.snapshot.Board.Nodes {
			names = append(names, n.Name)
		}
	}
	return names
}

// moved is the name so many places further, at most the first or last.
func moved(names []string, from string, by int) string {
	if len(names) == 0 {
		return ""
	}
	return names[min(max(slices.Index(names, from)+by, 0), len(names)-1)]
}

// pageKeys is how far page up and page down go.
const pageKeys = 10

// onBoardKey is a key on the board.
func (m Model) onBoardKey(k Key) (Model, []Effect) {
	m.message = ""
	before := m.node
	switch k {
	case "q", "ctrl-c":
		return m, []Effect{{Quit: true}}
	case "up", "k":
		m.resource = moved(m.rows(), m.resource, -1)
	case "down", "j":
		m.resource = moved(m.rows(), m.resource, 1)
	case "pgup":
		m.resource = moved(m.rows(), m.resource, -pageKeys)
	case "pgdn", " ":
		m.resource = moved(m.rows(), m.resource, pageKeys)
	case "home", "g":
		m.resource = first(m.rows())
	case "end", "G":
		m.resource = moved(m.rows(), m.resource, len(m.rows()))
	case "left":
		m.node = moved(m.nodes(), m.node, -1)
	case "tab": // for keyboards without arrows
		if m.node = moved(m.nodes(), m.node, 1); m.node == before {
			m.node = first(m.nodes())
		}
	case "right":
		m.node = moved(m.nodes(), m.node, 1)
	case "/":
		m.filter.text, m.filter.typing = "", true
		m.fixSelection()
	case "d":
		m.filter.details = !m.filter.details
		m.fixSelection()
	case "!":
		m.filter.problems = !m.filter.problems
		m.fixSelection()
	case "esc":
		m.filter = filter{}
		m.fixSelection()
	case "p":
		m.page = &page{title: "Problems, most severe first", lines: orPlaceholder(m.problemsInFull(), "There are no problems.")}
	case "?":
		m.page = &page{title: "Keys", lines: strings.Split(strings.TrimSpace(help), "\n")}
	case "f":
		m.page = &page{title: "Failures and fencing", lines: orPlaceholder(plain(m.failures()), "Nothing has failed, and no node has been fenced.")}
	case "b":
		m.page = &page{title: "Load balancing", lines: orPlaceholder(plain(m.balancing()), "No load balancer director is running.")}
	case "v":
		return m.openPage("Events, newest first", Effect{Events: true})
	case "l":
		return m.openPage("Log of systoled on this node", Effect{Log: true})
	case "e", "enter":
		if m.resource != "" {
			return m.openPage("Why "+m.resource+" is where it is", Effect{Command: []string{"explain", m.resource}})
		}
	default:
		return m.proposeAction(k)
	}
	return m, nil
}

// orPlaceholder are some lines, or one in their place where there are none.
func orPlaceholder(lines []string, none string) []string {
	if len(lines) == 0 {
		return []string{none}
	}
	return lines
}

const help = `
arrows     select a resource and a node; page up and down, home, end; also j, k and tab
/          search by name, agent or node; enter keeps the filter, esc clears it
!          switch between all resources and only those with a problem
d          details: show or hide the resources of each service
p          show the full text of all problems and of the daemon's notices
e, enter   explain the resource's placement, and how to change it
v          cluster events
l          this node's daemon log
f          all failures and fencing
b          load balancing

These keys show what will happen and ask for confirmation:
+, -       start or stop the resource
c          clean up: clear the resource's failures and probe it again
m          move the resource to the node
u          undo moves: let the cluster place the resource again
s          standby: move everything off the node
o          online: let the node run resources again

q          quit, or back to the main screen
`

// openPage opens a page that an effect fills.
func (m Model) openPage(title string, e Effect) (Model, []Effect) {
	m.lastRequest++
	e.Number = m.lastRequest
	m.page = &page{title: title, waiting: m.lastRequest}
	return m, []Effect{e}
}

// proposeAction is a key that changes something: it only makes the question.
func (m Model) proposeAction(k Key) (Model, []Effect) {
	q := confirmation{}
	switch {
	case k == "c" && m.resource != "":
		q = confirmation{text: "Clean up " + m.resource + "?", command: []string{"resource", "cleanup", m.resource}, lines: m.cleanupPreview()}
	case k == "+" && m.resource != "":
		q = confirmation{text: "Start " + m.resource + "?", command: []string{"resource", "start", m.resource}}
	case k == "-" && m.resource != "":
		q = confirmation{text: "Stop " + m.resource + "?", command: []string{"resource", "stop", m.resource}}
	case k == "m" && m.resource != "" && m.node != "":
		q = confirmation{text: fmt.Sprintf("Move %s to %s?", m.resource, m.node), command: []string{"resource", "move", m.resource, m.node}}
	case k == "u" && m.resource != "":
		q = confirmation{text: "Clear the move and ban constraints for " + m.resource + "?", command: []string{"resource", "clear", m.resource}}
	case k == "s" && m.node != "":
		q = confirmation{text: "Move everything off " + m.node + "?", command: []string{"node", "standby", m.node}}
	case k == "o" && m.node != "":
		q = confirmation{text: "Let " + m.node + " run resources again?", command: []string{"node", "online", m.node}}
	default:
		return m, nil
	}
	if !m.unreachableSince.IsZero() {
		m.message = "The cluster is not responding, so nothing can be changed now."
		return m, nil
	}
	m.confirmation = &q
	if q.lines != nil {
		return m, nil
	}
	m.lastRequest++
	q.waiting = m.lastRequest
	return m, []Effect{{Number: m.lastRequest, Command: append(slices.Clone(q.command), "--dry-run")}}
}

// cleanupPreview says what a cleanup of the chosen resource does.
func (m Model) cleanupPreview() []string {
	var lines []string
	names := m.snapshot.descendants(m.resource)
	for _, f := range m.snapshot.Board.Failures {
		if slices.Contains(names, f.Resource) {
			lines = append(lines, fmt.Sprintf("  * clear: %s of %s failed on %s: %s", f.Operation, f.Resource, f.Node, f.Result))
		}
	}
	for _, f := range m.snapshot.Board.FailCounts {
		if slices.Contains(names, f.Resource) {
			lines = append(lines, fmt.Sprintf("  * clear: %s failed %s on %s", f.Resource, times(f.Count), f.Node))
		}
	}
	if len(lines) == 0 {
		return []string{"There are no failures to clear."}
	}
	return append([]string{"The cluster would:"}, append(lines, "  * probe the resource again, and possibly start it on a node where it failed")...)
}

// descendants are a resource and all that is in it, as instances are called too.
func (f *Snapshot) descendants(id string) []string {
	names := []string{id}
	for _, r := range f.Board.Resources {
		if r.ID != id && !slices.Contains(names, r.In) {
			continue
		}
		names = append(names, r.ID)
		for _, i := range r.Instances {
			names = append(names, i.ID)
		}
	}
	return names
}

// onConfirmKey is a key on a question. Only y does it, and only once it stands there what it will do.
func (m Model) onConfirmKey(k Key) (Model, []Effect) {
	q := m.confirmation
	if k == "ctrl-c" {
		return m, []Effect{{Quit: true}}
	}
	if k == "y" && q.waiting == 0 && !q.refused {
		m.lastRequest++
		m.confirmation, m.message, m.lastAction = nil, "...", m.lastRequest
		return m, []Effect{{Number: m.lastRequest, Command: q.command}}
	}
	if k != "y" {
		m.confirmation, m.message = nil, "Nothing was changed."
	}
	return m, nil
}

// onPageKey is a key on a page.
func (m Model) onPageKey(k Key) (Model, []Effect) {
	p := *m.page
	switch k {
	case "ctrl-c":
		return m, []Effect{{Quit: true}}
	case "q", "esc", "enter", "left":
		m.page = nil
		return m, nil
	case "up", "k":
		p.top--
	case "down", "j":
		p.top++
	case "pgup":
		p.top -= pageKeys
	case "pgdn", " ":
		p.top += pageKeys
	case "home", "g":
		p.top = 0
	case "end", "G":
		p.top = len(p.lines)
	}
	p.top = min(max(p.top, 0), max(len(p.lines)-1, 0))
	m.page = &p
	return m, nil
}

// onAnswer takes the text of a request that is still wanted.
func (m Model) onAnswer(a Answer) Model {
	lines := strings.Split(strings.TrimRight(a.Text, "\n"), "\n")
	switch {
	case m.page != nil && m.page.waiting == a.Number:
		p := *m.page
		p.lines, p.waiting = lines, 0
		m.page = &p
	case m.confirmation != nil && m.confirmation.waiting == a.Number:
		q := *m.confirmation
		q.lines, q.waiting, q.refused = lines, 0, a.Failed
		m.confirmation = &q
	case m.lastAction == a.Number:
		m.message = "Done. " + strings.Join(strings.Fields(a.Text), " ")
		if a.Failed {
			m.message = "NOT done: " + strings.Join(strings.Fields(a.Text), " ")
		}
	}
	return m
}

func times(n int) string {
	if n == 1 {
		return "once"
	}
	if n >= 1000000 {
		return "permanently"
	}
	return fmt.Sprint(n, " times")
}
