// Package verify finds what is wrong with a configuration before it is
// committed, and says for each thing which object it is and what to do: what
// the document's own validation finds, and what only knowledge of agents,
// options and the meaning of constraints can.
package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/resources"
)

// Agents answers for resource agents ([systole/crm/cli/ra.Agents]).
type Agents interface {
	// Metadata of an agent that is not installed is an error with status 5.
	Metadata(ctx context.Context, id resources.AgentID) (*resources.Metadata, error)
	// Elsewhere tells that an agent missing here may well be installed where the
	// configuration will be used.
	Elsewhere(ctx context.Context, id resources.AgentID) bool
}

// Finding is one thing wrong.
type Finding struct {
	Severity cib.Severity
	Object   string // id of the object; "" for the whole
	Msg      string // what is wrong and what to do
	// Refused is a warning about what is there, and an error in what a commit brings.
	Refused bool
	// Fails is a warning that does not hold a commit back, and makes crm_verify fail: the cluster does not do what the configuration says.
	Fails bool
	// Foreign is a warning about something that works with Pacemaker and Corosync, and not here.
	Foreign bool
	// Agent: it is about what an agent installed here takes. In a configuration that ran on
	// other machines it is not a slip of the pen.
	Agent bool
	Rank  Rank
}

// Rank is how much a finding matters among those of its severity. One above [Ordinary] is never left out of a list.
type Rank int

// The ranks.
const (
	Ordinary Rank = iota
	AboutRules
	AboutFailover
)

// String is "error: vip: …".
func (f Finding) String() string {
	if f.Object == "" {
		return fmt.Sprintf("%s: %s", f.Severity, f.Msg)
	}
	return fmt.Sprintf("%s: %s: %s", f.Severity, f.Object, f.Msg)
}

// Error joins the errors among findings into one error with status 78; nil without any.
func Error(fs []Finding) error {
	var errs []error
	for _, f := range fs {
		if f.Severity == cib.Error {
			errs = append(errs, errors.New(strings.TrimPrefix(f.String(), "error: ")))
		}
	}
	if errs == nil {
		return nil
	}
	return exit.With(exit.Config, errors.Join(errs...))
}

// Check verifies a whole CIB. A nil agents leaves out what needs metadata. What changes failover comes first.
func Check(ctx context.Context, root *cib.Element, agents Agents) []Finding {
	c := newChecker(root)
	if c.conf == nil {
		c.document()
		return c.found
	}
	c.index()
	c.resources(ctx, agents)
	if agents != nil {
		c.found = append(c.found, Timeouts(ctx, root, agents.Metadata)...)
	}
	c.abilities()
	c.foreign()
	c.constraints()
	c.cycles()
	c.contradictoryColocations()
	c.properties()
	c.ineffectiveAttributes()
	c.overriddenOptions()
	c.fencing()
	c.failover()
	c.pair()
	c.rules(c.conf, nil)
	c.rideOut()
	c.sizes()
	c.unfenced()
	c.alerts(ctx, agents)
	c.document()
	slices.SortStableFunc(c.found, func(a, b Finding) int { return int(b.Rank - a.Rank) })
	return c.found
}

// checker collects findings about one configuration.
type checker struct {
	root, conf *cib.Element
	view       *effective.View
	found      []Finding
	seen       map[Finding]bool // the same may be noticed twice
	// reported are elements of which enough has been said here: the document's own
	// validation need not say it again in other words.
	reported map[string]bool

	rsc    map[string]*cib.Element // resources, also members
	parent map[string]*cib.Element // container of a member
	tags   map[string]*cib.Element
	nodes  map[string]bool // by uname
	order  []*cib.Element  // resources in document order
}

func newChecker(root *cib.Element) *checker {
	conf := root.Child("configuration")
	return &checker{seen: map[Finding]bool{}, reported: map[string]bool{}, root: root, conf: conf, view: effective.Read(root, time.Now())}
}

func (c *checker) add(s cib.Severity, object, format string, args ...any) {
	c.addFinding(Finding{Severity: s, Object: object}, format, args...)
}

// addFinding adds a finding with its message.
func (c *checker) addFinding(f Finding, format string, args ...any) {
	f.Msg = fmt.Sprintf(format, args...)
	if !c.seen[f] {
		c.seen[f] = true
		c.reported[f.Object] = c.reported[f.Object] || f.Severity == cib.Error
		c.found = append(c.found, f)
	}
}

// document takes over what the document's own validation says of objects that
// the checks before found no error in.
func (c *checker) document() {
	for _, p := range cib.Validate(c.root) {
		where := p.Path
		if i := strings.LastIndex(where, "[@id='"); i >= 0 {
			where = strings.TrimSuffix(where[i+len("[@id='"):], "']")
		}
		if !c.reported[where] {
			c.add(p.Severity, where, "%s", p.Msg)
		}
	}
}

// index finds resources, tags and nodes.
func (c *checker) index() {
	c.rsc, c.parent, c.tags, c.nodes = map[string]*cib.Element{}, map[string]*cib.Element{}, map[string]*cib.Element{}, map[string]bool{}
	for _, e := range children(c.conf.Child("resources")) {
		c.indexResource(e, nil)
	}
	for t := range c.conf.Child("tags").Each("tag") {
		c.tags[t.ID()] = t
	}
	for n := range c.conf.Child("nodes").Each("node") {
		c.nodes[n.Get("uname")] = true
	}
	for _, r := range c.view.Resources() { // guests and remote connections are nodes too
		if n := effective.Guest(r.Resource)["remote-node"]; n != "" {
			c.nodes[n] = true
		}
		if r.Type == "remote" {
			c.nodes[r.ID] = true
		}
	}
}

func (c *checker) indexResource(e, in *cib.Element) {
	if !cib.IsResource(e.Name()) {
		return
	}
	c.rsc[e.ID()], c.parent[e.ID()] = e, in
	c.order = append(c.order, e)
	if in != nil {
		c.nesting(e, in)
	}
	for _, m := range e.Children() {
		c.indexResource(m, e)
	}
}

// nesting refuses containers in containers that cannot hold them.
func (c *checker) nesting(e, in *cib.Element) {
	allowed := map[string]bool{
		"group primitive": true, "clone primitive": true, "clone group": true, "master primitive": true, "master group": true, "bundle primitive": true,
	}
	if !allowed[in.Name()+" "+e.Name()] {
		c.add(cib.Error, in.ID(), "a %s cannot contain the %s %s; a clone contains one primitive or group, and groups and bundles contain only primitives", in.Name(), e.Name(), e.ID())
	}
}

func children(e *cib.Element) []*cib.Element {
	if e == nil {
		return nil
	}
	return e.Children()
}
