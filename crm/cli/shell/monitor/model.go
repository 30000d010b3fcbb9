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

// Facts are what the cluster said at one moment.
type Facts struct {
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
	now   time.Time
	facts *Facts
	heard time.Time // when facts came
	// away is since when the cluster does not answer, zero while it does; why is what stands in its way.
	away time.Time
	why  string

	balancers      balancers
	filter         filter
	resource, node string // what is chosen, by name, so that it stays chosen while others come and go
	page           *page  // stands in place of the board
	question       *question
	said           string // what came of the last action
	asked          int    // numbers the requests, so that late answers are known as such
	acting         int    // number of the last action: what comes of it is said, whatever was pressed since
}

// page is a text over the whole screen.
type page struct {
	title   string
	lines   []string
	top     int
	waiting int // number of the request that will bring the text, 0 when it is there
}

// question is an action that waits for a yes.
type question struct {
	text    string   // what is asked
	command []string // of crm
	lines   []string // what it will do
	waiting int
	refused bool // it cannot be done, and lines say why
}

// Happening is what the screen reacts to.
type Happening interface{ happening() }

// The happenings.
type (
	// Key is a key that was pressed: a character, or up, down, left, right, pgup, pgdn, home, end, enter, tab, esc, backspace.
	Key string
	// Heard is an answer of the cluster.
	Heard struct {
		Facts *Facts
		At    time.Time
	}
	// Lost says that the cluster does not answer.
	Lost struct {
		Why string
		At  time.Time
	}
	// Balanced is what the directors said. Why says what is missing in it; without Nodes nothing came.
	Balanced struct {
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

func (Key) happening()      {}
func (Heard) happening()    {}
func (Lost) happening()     {}
func (Balanced) happening() {}
func (Tick) happening()     {}
func (Answer) happening()   {}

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

// silentAfter is how old facts may be before the screen says so. A daemon that hangs gives no error.
const silentAfter = 5 * time.Second

// Update is the next state, and what is to be done for it.
func (m Model) Update(h Happening) (Model, []Effect) {
	switch h := h.(type) {
	case Tick:
		m.now = time.Time(h)
		if m.facts != nil && m.away.IsZero() && m.now.Sub(m.heard) > silentAfter {
			m.away, m.why = m.heard, "systoled accepts requests, but does not answer them"
		}
	case Heard:
		if !m.away.IsZero() {
			m.said = ""
		}
		m.now, m.facts, m.heard, m.away, m.why = h.At, h.Facts, h.At, time.Time{}, ""
		m.choose()
		return m.askDirectors()
	case Balanced:
		m.balancers.heard(h)
	case Lost:
		m.now, m.why = h.At, h.Why
		if m.away.IsZero() {
			m.away = h.At
		}
	case Answer:
		return m.answered(h), nil
	case Key:
		switch {
		case m.question != nil:
			return m.replied(h)
		case m.page != nil:
			return m.read(h)
		case m.filter.typing && h != "ctrl-c":
			return m.searched(h), nil
		}
		return m.pressed(h)
	}
	return m, nil
}

// searched is a key in the search line. The choice goes to the first resource with the text in its own name, not to its group.
func (m Model) searched(k Key) Model {
	m.filter = m.filter.typed(k)
	m.choose()
	rows, text := m.rows(), strings.ToLower(m.filter.text)
	if i := slices.IndexFunc(rows, func(id string) bool { return strings.Contains(strings.ToLower(id), text) }); i >= 0 && text != "" {
		m.resource = rows[i]
	}
	return m
}

// choose keeps the choice among what there is.
func (m *Model) choose() {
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
	for _, r := range m.filter.shown(m.facts) {
		ids = append(ids, r.ID)
	}
	return ids
}

func (m Model) nodes() (names []string) {
	if m.facts != nil {
		for _, n := range m.facts.Board.Nodes {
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

// pressed is a key on the board.
func (m Model) pressed(k Key) (Model, []Effect) {
	m.said = ""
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
		m.choose()
	case "d":
		m.filter.details = !m.filter.details
		m.choose()
	case "!":
		m.filter.problems = !m.filter.problems
		m.choose()
	case "esc":
		m.filter = filter{}
		m.choose()
	case "p":
		m.page = &page{title: "Problems, most severe first", lines: or(m.problemsInFull(), "There are no problems.")}
	case "?":
		m.page = &page{title: "Keys", lines: strings.Split(strings.TrimSpace(help), "\n")}
	case "f":
		m.page = &page{title: "Failures and fencing", lines: or(plain(m.troubles()), "Nothing has failed, and no node has been fenced.")}
	case "b":
		m.page = &page{title: "Load balancing", lines: or(plain(m.balancing()), "No load balancer director is running.")}
	case "v":
		return m.ask("Events, newest first", Effect{Events: true})
	case "l":
		return m.ask("Log of systoled on this node", Effect{Log: true})
	case "e", "enter":
		if m.resource != "" {
			return m.ask("Why "+m.resource+" is where it is", Effect{Command: []string{"explain", m.resource}})
		}
	default:
		return m.act(k)
	}
	return m, nil
}

// or are some lines, or one in their place where there are none.
func or(lines []string, none string) []string {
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

// ask opens a page that an effect fills.
func (m Model) ask(title string, e Effect) (Model, []Effect) {
	m.asked++
	e.Number = m.asked
	m.page = &page{title: title, waiting: m.asked}
	return m, []Effect{e}
}

// act is a key that changes something: it only makes the question.
func (m Model) act(k Key) (Model, []Effect) {
	q := question{}
	switch {
	case k == "c" && m.resource != "":
		q = question{text: "Clean up " + m.resource + "?", command: []string{"resource", "cleanup", m.resource}, lines: m.forgotten()}
	case k == "+" && m.resource != "":
		q = question{text: "Start " + m.resource + "?", command: []string{"resource", "start", m.resource}}
	case k == "-" && m.resource != "":
		q = question{text: "Stop " + m.resource + "?", command: []string{"resource", "stop", m.resource}}
	case k == "m" && m.resource != "" && m.node != "":
		q = question{text: fmt.Sprintf("Move %s to %s?", m.resource, m.node), command: []string{"resource", "move", m.resource, m.node}}
	case k == "u" && m.resource != "":
		q = question{text: "Clear the move and ban constraints for " + m.resource + "?", command: []string{"resource", "clear", m.resource}}
	case k == "s" && m.node != "":
		q = question{text: "Move everything off " + m.node + "?", command: []string{"node", "standby", m.node}}
	case k == "o" && m.node != "":
		q = question{text: "Let " + m.node + " run resources again?", command: []string{"node", "online", m.node}}
	default:
		return m, nil
	}
	if !m.away.IsZero() {
		m.said = "The cluster is not responding, so nothing can be changed now."
		return m, nil
	}
	m.question = &q
	if q.lines != nil {
		return m, nil
	}
	m.asked++
	q.waiting = m.asked
	return m, []Effect{{Number: m.asked, Command: append(slices.Clone(q.command), "--dry-run")}}
}

// forgotten says what a cleanup of the chosen resource does.
func (m Model) forgotten() []string {
	var lines []string
	names := m.facts.below(m.resource)
	for _, f := range m.facts.Board.Failures {
		if slices.Contains(names, f.Resource) {
			lines = append(lines, fmt.Sprintf("  * clear: %s of %s failed on %s: %s", f.Operation, f.Resource, f.Node, f.Result))
		}
	}
	for _, f := range m.facts.Board.FailCounts {
		if slices.Contains(names, f.Resource) {
			lines = append(lines, fmt.Sprintf("  * clear: %s failed %s on %s", f.Resource, times(f.Count), f.Node))
		}
	}
	if len(lines) == 0 {
		return []string{"There are no failures to clear."}
	}
	return append([]string{"The cluster would:"}, append(lines, "  * probe the resource again, and possibly start it on a node where it failed")...)
}

// below are a resource and all that is in it, as instances are called too.
func (f *Facts) below(id string) []string {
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

// replied is a key on a question. Only y does it, and only once it stands there what it will do.
func (m Model) replied(k Key) (Model, []Effect) {
	q := m.question
	if k == "ctrl-c" {
		return m, []Effect{{Quit: true}}
	}
	if k == "y" && q.waiting == 0 && !q.refused {
		m.asked++
		m.question, m.said, m.acting = nil, "...", m.asked
		return m, []Effect{{Number: m.asked, Command: q.command}}
	}
	if k != "y" {
		m.question, m.said = nil, "Nothing was changed."
	}
	return m, nil
}

// read is a key on a page.
func (m Model) read(k Key) (Model, []Effect) {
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

// answered takes the text of a request that is still wanted.
func (m Model) answered(a Answer) Model {
	lines := strings.Split(strings.TrimRight(a.Text, "\n"), "\n")
	switch {
	case m.page != nil && m.page.waiting == a.Number:
		p := *m.page
		p.lines, p.waiting = lines, 0
		m.page = &p
	case m.question != nil && m.question.waiting == a.Number:
		q := *m.question
		q.lines, q.waiting, q.refused = lines, 0, a.Failed
		m.question = &q
	case m.acting == a.Number:
		m.said = "Done. " + strings.Join(strings.Fields(a.Text), " ")
		if a.Failed {
			m.said = "NOT done: " + strings.Join(strings.Fields(a.Text), " ")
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
