package command

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
)

// This file applies entries that change a node_state, and tracks there which results were applied, so that a result
// that is sent twice, or by a node that was fenced, changes nothing.

// editNode returns status with f applied to the node's node_state, which is created if it is missing. Its id is then
// the given one, or else that in the configuration, or else the name.
func editNode(c *cib.CIB, status *cib.Element, name, id string, f func(*cib.Element) *cib.Element) *cib.Element {
	i := status.IndexFunc(func(e *cib.Element) bool { return e.Name() == "node_state" && e.Get("uname") == name })
	if i >= 0 {
		return status.ReplaceChild(i, f(status.Children()[i]))
	}
	if id == "" {
		id = NodeID(c, name)
	}
	// A node_state may have been written without a name; the id decides then.
	i = status.IndexFunc(func(e *cib.Element) bool { return e.Name() == "node_state" && e.ID() == id })
	if i >= 0 {
		return status.ReplaceChild(i, f(status.Children()[i].With("uname", name)))
	}
	return status.Append(f(cib.New("node_state", "id", id, "uname", name)))
}

func (n *Node) apply(c *cib.CIB, status *cib.Element) (*cib.Element, error) {
	if n.Name == "" {
		return status, exit.Errorf(exit.DataErr, "the node entry has no name")
	}
	if n.Forget {
		i := status.IndexFunc(func(e *cib.Element) bool { return e.Name() == "node_state" && e.Get("uname") == n.Name })
		if i < 0 {
			return status, nil
		}
		return status.RemoveChild(i), nil
	}
	for name := range n.Set {
		if !cib.IsName(name) || name == "id" || name == "uname" {
			return status, exit.Errorf(exit.DataErr, "node entry for %s sets %q, which is not an attribute of a node's state", n.Name, name)
		}
	}
	return editNode(c, status, cib.Clean(n.Name), cib.Clean(n.ID), n.edit), nil
}

// edit does everything the entry says to the node_state.
func (n *Node) edit(state *cib.Element) *cib.Element {
	for _, name := range slices.Sorted(maps.Keys(n.Set)) {
		if v := n.Set[name]; v == "" {
			state = state.Without(name)
		} else {
			state = state.With(name, cib.Clean(v))
		}
	}
	applied := parseAppliedResults(state.Get(attrResults))
	if n.Clear {
		state = state.WithChildren(slices.DeleteFunc(slices.Clone(state.Children()), func(e *cib.Element) bool {
			return e.Name() == "lrm" || e.Name() == "transient_attributes"
		})...)
		applied.close()
	}
	if n.Set["join"] == "member" {
		applied.reopen()
	}
	if n.Incarnation != "" {
		applied.admit(n.Incarnation)
	}
	return applied.write(state)
}

// attrResults is the node_state attribute that remembers which results were applied. It has a field "INCARNATION:CALL" for each
// recent run of the node's daemon, oldest first. A trailing "!" marks a closed run, whose results are ignored.
const attrResults = "results"

// maxIncarnations is how many runs are remembered. Nodes deliver results in order, so none of an older run can still arrive.
const maxIncarnations = 4

// appliedResults has the highest applied call number for each recent incarnation (run of the daemon) of a node.
type appliedResults []incarnationProgress

type incarnationProgress struct {
	name   string
	last   int  // highest call applied
	closed bool // the node was proved to run nothing: results no longer count
}

func parseAppliedResults(text string) appliedResults {
	var s appliedResults
	for _, field := range strings.Fields(text) {
		open, closed := strings.CutSuffix(field, "!")
		i := strings.LastIndexByte(open, ':')
		if i < 0 {
			continue
		}
		last, err := strconv.Atoi(open[i+1:])
		if err != nil {
			continue
		}
		s = append(s, incarnationProgress{open[:i], last, closed})
	}
	return s
}

func (s appliedResults) write(state *cib.Element) *cib.Element {
	if len(s) == 0 {
		return state
	}
	fields := make([]string, len(s))
	for i, in := range s {
		fields[i] = in.name + ":" + strconv.Itoa(in.last) + choose(in.closed, "!", "")
	}
	text := strings.Join(fields, " ")
	if text == state.Get(attrResults) {
		return state
	}
	return state.With(attrResults, text)
}

func (s appliedResults) close() {
	for i := range s {
		s[i].closed = true
	}
}

func (s appliedResults) reopen() {
	for i := range s {
		s[i].closed = false
	}
}

// admit accepts results of an incarnation from now on, and adds it to the list if it is new.
func (s *appliedResults) admit(incarnation string) *incarnationProgress {
	name := incarnationName(incarnation)
	for i := range *s {
		if (*s)[i].name == name {
			(*s)[i].closed = false
			return &(*s)[i]
		}
	}
	if len(*s) == maxIncarnations {
		*s = slices.Delete(*s, 0, 1)
	}
	*s = append(*s, incarnationProgress{name: name})
	return &(*s)[len(*s)-1]
}

// take reports whether a result is new, and records it.
func (s *appliedResults) take(incarnation string, call int) bool {
	if incarnation == "" {
		return true
	}
	name := incarnationName(incarnation)
	for i := range *s {
		if in := &(*s)[i]; in.name == name {
			if in.closed || call <= in.last {
				return false
			}
			in.last = call
			return true
		}
	}
	s.admit(incarnation).last = call
	return true
}

// incarnationName replaces the white space in an incarnation, because that separates the fields of attrResults.
func incarnationName(incarnation string) string {
	return strings.Map(func(r rune) rune {
		if r == ' ' || r == '\t' || r == '\n' || r == '\r' {
			return '_'
		}
		return r
	}, cib.Clean(incarnation))
}
