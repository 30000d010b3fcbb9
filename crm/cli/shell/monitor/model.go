// Package monitor is "crm monitor", the live full-screen view of a cluster.
//
// It follows the Elm architecture. [Model.Update] takes an [Event] and returns the next state and the [Effect]s to run,
// and [Model.View] renders the state; neither does I/O. [Run] owns the terminal and runs the effects.
//
// The screen never changes the cluster without first showing the effect and getting a "y". No control character of a
// name or message reaches the terminal.
package monitor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/preview"
	"systole/crm/api"
	"systole/crm/service/lvs"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/view/display"
	"systole/crm/view/verdict"
)

// Snapshot is the result of one poll of the cluster.
type Snapshot struct {
	verdict.Verdict // the screen judges nothing itself
	Headline        string
	Failover        string // the forecast in one line
	Farm            string // the roles of the nodes in a web farm
	Board           display.Board
	Status          api.Status
	Weights         []lvs.Weight       // each node's share of the balanced load
	Events          []api.HistoryEvent // the latest events, oldest first
}

// Model is the state of the screen. The zero value is the state before the first poll.
type Model struct {
	now      time.Time
	snapshot *Snapshot
	polledAt time.Time // when snapshot arrived
	// unreachableSince is when the daemon stopped answering, or zero while it answers.
	unreachableSince  time.Time
	unreachableReason string

	directors      directorState
	filter         filter
	resource, node string // the selection, by name, so that it survives changes of the list
	page           *page  // if not nil, replaces the main screen
	confirmation   *confirmation
	confirmed      *confirmation // the last one that got its "y"
	message        string        // the result of the last action
	lastRequest    int           // the number of the last request, by which outdated answers are recognized
	lastAction     int           // the request number of the last change; its result is shown whatever was pressed since
}

// page is a scrollable text that fills the screen.
type page struct {
	title   string
	lines   []string
	top     int // the first visible line
	waiting int // the number of the request for the text, or 0 once the text has arrived
}

// confirmation is a change that waits for the user's "y".
type confirmation struct {
	text    string   // what is asked
	command []string // the arguments for crm
	lines   []string // the preview of the change
	waiting int      // the number of the request for the preview, or 0 once it has arrived
	refused bool     // the dry run failed, and lines says why
}

// Event is an input to [Model.Update].
type Event interface{ event() }

// These are the events.
type (
	// Key is a key that was pressed: a character, or up, down, left, right, pgup, pgdn, home, end, enter, tab, esc, backspace.
	Key string
	// Polled is a successful poll of the cluster.
	Polled struct {
		Snapshot *Snapshot
		At       time.Time
	}
	// PollFailed is a poll that the daemon did not answer.
	PollFailed struct {
		Why string
		At  time.Time
	}
	// DirectorsPolled is a poll of the LVS directors. Why explains an incomplete result; Nodes is nil if the poll failed.
	DirectorsPolled struct {
		Nodes []directorstate.Node
		Why   string
	}
	// Tick advances the clock.
	Tick time.Time
	// Answer is the result of the [Effect] with the same number.
	Answer struct {
		Number int
		Text   string
		Failed bool
		// Outdated is true if a change was not made, because its preview is now Text.
		Outdated bool
	}
)

func (Key) event()             {}
func (Polled) event()          {}
func (PollFailed) event()      {}
func (DirectorsPolled) event() {}
func (Tick) event()            {}
func (Answer) event()          {}

// Effect is I/O that the model requests from [Run]. Only one kind is set. The result comes back as an [Answer].
type Effect struct {
	Number      int
	Command     []string // runs crm with these arguments
	Confirmed   []string // the preview that the user has confirmed, if the command is a change
	Events, Log bool     // fetch the cluster's events, or this node's daemon log
	Directors   bool     // polls the directors; the result is a [DirectorsPolled]
	Quit        bool
}

// staleAfter is the age at which a snapshot is marked as stale. A daemon that hangs returns no error.
const staleAfter = 5 * time.Second

// Update returns the state after an event, and the effects to run.
func (m Model) Update(e Event) (Model, []Effect) {
	switch e := e.(type) {
	case Tick:
		m.now = time.Time(e)
		if m.snapshot != nil && m.unreachableSince.IsZero() && m.now.Sub(m.polledAt) > staleAfter {
			m.unreachableSince, m.unreachableReason = m.polledAt, "systoled accepts requests, but does not answer them"
		}
	case Polled:
		if !m.unreachableSince.IsZero() {
			m.message = ""
		}
		m.now, m.snapshot, m.polledAt = e.At, e.Snapshot, e.At
		m.unreachableSince, m.unreachableReason = time.Time{}, ""
		m.fixSelection()
		return m.pollDirectors()
	case DirectorsPolled:
		m.directors.update(e)
	case PollFailed:
		m.now, m.unreachableReason = e.At, e.Why
		if m.unreachableSince.IsZero() {
			m.unreachableSince = e.At
		}
	case Answer:
		return m.onAnswer(e), nil
	case Key:
		switch {
		case m.confirmation != nil:
			return m.onConfirmKey(e)
		case m.page != nil:
			return m.onPageKey(e)
		case m.filter.typing && e != "ctrl-c":
			return m.onSearchKey(e), nil
		}
		return m.onMainScreenKey(e)
	}
	return m, nil
}

// onSearchKey handles a key in the search line, and selects the first resource whose own ID contains the text.
func (m Model) onSearchKey(k Key) Model {
	m.filter = m.filter.typed(k)
	m.fixSelection()
	rows, text := m.rows(), strings.ToLower(m.filter.text)
	if i := slices.IndexFunc(rows, func(id string) bool { return strings.Contains(strings.ToLower(id), text) }); i >= 0 && text != "" {
		m.resource = rows[i]
	}
	return m
}

// fixSelection moves the selection to a visible resource and node, if the selected ones have disappeared.
func (m *Model) fixSelection() {
	if rows := m.rows(); !slices.Contains(rows, m.resource) {
		m.resource = m.topOf(m.resource) // the selected member may have been folded into its group
		if !slices.Contains(rows, m.resource) {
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

// moved returns the name that is offset positions after from, clamped to the ends of the list.
func moved(names []string, from string, offset int) string {
	if len(names) == 0 {
		return ""
	}
	return names[min(max(slices.Index(names, from)+offset, 0), len(names)-1)]
}

// pageStep is how far page up and page down go.
const pageStep = 10

func (m Model) onMainScreenKey(k Key) (Model, []Effect) {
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
		m.resource = moved(m.rows(), m.resource, -pageStep)
	case "pgdn", " ":
		m.resource = moved(m.rows(), m.resource, pageStep)
	case "home", "g":
		m.resource = first(m.rows())
	case "end", "G":
		m.resource = moved(m.rows(), m.resource, len(m.rows()))
	case "left":
		m.node = moved(m.nodes(), m.node, -1)
	case "tab": // for keyboards without arrows
		m.node = moved(m.nodes(), m.node, 1)
		if m.node == before { // wrap around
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

// openPage opens an empty page, and requests its text with e.
func (m Model) openPage(title string, e Effect) (Model, []Effect) {
	m.lastRequest++
	e.Number = m.lastRequest
	m.page = &page{title: title, waiting: m.lastRequest}
	return m, []Effect{e}
}

// proposeAction handles a key that changes the cluster. It only opens a confirmation, and requests the preview.
func (m Model) proposeAction(k Key) (Model, []Effect) {
	q := confirmation{}
	switch {
	case k == "c" && m.resource != "":
		q = confirmation{text: "Clean up " + m.resource + "?", command: []string{"resource", "cleanup", m.resource}}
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
	m.lastRequest++
	q.waiting = m.lastRequest
	return m, []Effect{{Number: m.lastRequest, Command: append(slices.Clone(q.command), "--dry-run")}}
}

// onConfirmKey runs the command on "y", but only once the preview is shown. Any other key cancels.
func (m Model) onConfirmKey(k Key) (Model, []Effect) {
	q := m.confirmation
	if k == "ctrl-c" {
		return m, []Effect{{Quit: true}}
	}
	if k == "y" && q.waiting == 0 && !q.refused {
		m.lastRequest++
		m.confirmation, m.confirmed, m.message, m.lastAction = nil, q, "...", m.lastRequest
		return m, []Effect{{Number: m.lastRequest, Command: q.command, Confirmed: q.lines}}
	}
	if k != "y" {
		m.confirmation, m.message = nil, "Nothing was changed."
	}
	return m, nil
}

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
		p.top -= pageStep
	case "pgdn", " ":
		p.top += pageStep
	case "home", "g":
		p.top = 0
	case "end", "G":
		p.top = len(p.lines)
	}
	p.top = min(max(p.top, 0), max(len(p.lines)-1, 0))
	m.page = &p
	return m, nil
}

// onAnswer applies the result of a request, and drops it if nothing waits for it any more.
func (m Model) onAnswer(a Answer) Model {
	lines := strings.Split(strings.TrimRight(a.Text, "\n"), "\n")
	switch {
	case m.page != nil && m.page.waiting == a.Number:
		p := *m.page
		p.lines, p.waiting = lines, 0
		m.page = &p
	case m.confirmation != nil && m.confirmation.waiting == a.Number:
		q := *m.confirmation
		q.lines, q.waiting, q.refused = lines, 0, a.Failed || preview.IsRefused(a.Text)
		m.confirmation = &q
	case m.lastAction == a.Number && a.Outdated:
		q := *m.confirmed
		q.lines, q.refused = lines, preview.IsRefused(a.Text)
		q.text = preview.Changed + " " + strings.TrimPrefix(q.text, preview.Changed+" ")
		m.confirmation, m.message = &q, ""
	case m.lastAction == a.Number:
		m.message = "Done. " + strings.Join(strings.Fields(a.Text), " ")
		if a.Failed {
			m.message = "NOT done: " + strings.Join(strings.Fields(a.Text), " ")
		}
	}
	return m
}
