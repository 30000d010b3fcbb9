// Package verify checks a configuration for "crm verify", crm_verify and every commit of the shell. Beyond schema
// validation, it checks agents' parameters, options, constraints and failover. Each [Finding] names an object and a
// fix.
package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/resources"
)

// Agents supplies the metadata of resource agents. [systole/crm/cli/ra.Agents] implements it.
type Agents interface {
	// Metadata of an agent that is not installed is an error with status 5.
	Metadata(ctx context.Context, id resources.AgentID) (*resources.Metadata, error)
	// Elsewhere reports whether an agent that is missing here may be installed where the configuration will be used.
	Elsewhere(ctx context.Context, id resources.AgentID) bool
}

// Finding is one error or warning.
type Finding struct {
	Severity cib.Severity
	Object   string // id of the object; "" for the whole configuration
	Msg      string // what is wrong and what to do
	// Refused marks a warning that becomes an error when a commit to the running cluster introduces it.
	Refused bool
	// Fails marks a warning that does not block a commit, but fails crm_verify: the cluster will not do what is configured.
	Fails bool
	// Foreign marks a warning about a feature that works with Pacemaker and Corosync, but not with Systole.
	Foreign bool
	// Agent marks a finding that depends on the agents installed here. For imported XML, the shell makes it a warning.
	Agent bool
	Rank  Rank
}

// Rank sorts findings: the higher rank comes first. [Fold] never omits a warning above [Ordinary].
type Rank int

// The ranks.
const (
	Ordinary Rank = iota
	AboutRules
	AboutFailover
)

// String formats the finding as "error: vip: …".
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

// Check verifies a whole CIB, and sorts the findings by rank. If agents is nil, it skips the checks that need metadata.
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
	c.checkAgentClasses()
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
	seen       map[Finding]bool // removes duplicate findings
	// reported holds the IDs of elements that already have an error, so that schema validation does not repeat it.
	reported map[string]bool

	rsc    map[string]*cib.Element // all resources by ID, including members of containers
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

func (c *checker) addFinding(f Finding, format string, args ...any) {
	f.Msg = fmt.Sprintf(format, args...)
	if !c.seen[f] {
		c.seen[f] = true
		c.reported[f.Object] = c.reported[f.Object] || f.Severity == cib.Error
		c.found = append(c.found, f)
	}
}

// document adds the findings of schema validation, for the objects in which the other checks found no error.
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
