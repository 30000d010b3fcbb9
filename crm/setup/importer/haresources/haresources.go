// Package haresources imports Heartbeat's configuration: ha.cf, and haresources, in which each line has a preferred
// node and a group of resources, such as "node1 192.0.2.1 Filesystem::/dev/drbd0::/srv::ext4 apache".
//
// The result has the IDs and scores that Heartbeat's own converter produced, with today's agents. In addition,
// ldirectord becomes an IPVS director, and drbddisk a promotable clone that the rest of its line follows.
package haresources

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/config/score"
	"systole/crm/setup/importer"
	"systole/crm/setup/importer/ldirectord"
)

type Source struct {
	Resources importer.File
	// Cluster is ha.cf. Its Text is empty if the user gave none.
	Cluster importer.File
	// Open gives the files that resources name (ldirectord::FILE); nil gives none.
	Open importer.Opener
	// Names finds the addresses of names in those files.
	Names importer.Resolver
}

func Import(src Source) importer.Result {
	t := &translator{src: src, report: &importer.Report{Names: src.Names}, types: map[string]int{}}
	t.directors = ldirectord.Reader{Report: t.report, Open: src.Open}
	t.src.Resources = t.report.AddFile(src.Resources, "#")
	if src.Cluster.Text != "" {
		t.readHaCf(t.report.AddFile(src.Cluster, "#"))
	}
	before := len(t.config.Objects())
	t.resources()
	var err error
	if len(t.config.Objects()) == before {
		err = fmt.Errorf("%s: no resource could be imported from this file", src.Resources.Name)
	}
	t.definePings()
	t.config.DefineMails(t.report, t.directors.Mails)
	t.properties()
	t.report.Finish()
	return importer.Result{Config: t.config, Report: t.report, Nodes: t.nodes, Err: err}
}

type translator struct {
	src    Source
	report *importer.Report
	config importer.Config

	directors ldirectord.Reader

	nodes     []string       // the node names in ha.cf
	types     map[string]int // the number of resources of each type so far, for IDs such as apache_2
	lineNames []string       // the ID of each line's resource, group or clone
	groups    int            // the number of groups defined so far
	fences    int            // the number of fence devices defined so far
	ping      []string       // the ping nodes
	ipfail    bool           // ha.cf starts ipfail, which moved resources to the node with better connectivity

	noFailback             bool          // resources do not fail back
	deadAfter              time.Duration // deadtime, or 0
	failbackAt, deadtimeAt importer.Place

	withCIB bool // ha.cf belongs to a CIB, not to haresources
	pingd   pingd

	hadStonith  bool     // the old cluster used fencing, even if its device could not be imported
	tieBreakers []string // the addresses of the ping nodes
}

// logicalLine is a line of haresources with its continuation lines.
type logicalLine struct {
	at    []importer.Place
	words []string
}

func logicalLines(f importer.File) []logicalLine {
	var out []logicalLine
	var l logicalLine
	for i, text := range f.Lines() {
		text = strings.TrimSpace(text)
		if l.at == nil && (text == "" || text[0] == '#') {
			out = append(out, logicalLine{at: []importer.Place{{File: f.Name, Line: i + 1}}, words: strings.Fields(text)})
			continue
		}
		l.at = append(l.at, importer.Place{File: f.Name, Line: i + 1})
		head, more := strings.CutSuffix(text, `\`)
		l.words = append(l.words, strings.Fields(head)...)
		if !more {
			out, l = append(out, l), logicalLine{}
		}
	}
	if l.at != nil {
		out = append(out, l)
	}
	return out
}

func (t *translator) taken(l logicalLine) {
	for _, at := range l.at {
		t.report.Taken(at)
	}
}

func (t *translator) unsupported(l logicalLine, format string, args ...any) {
	t.taken(l)
	t.report.Unsupported(l.at[0], format, args...)
}

func (t *translator) resources() {
	var constraints []logicalLine
	for _, l := range logicalLines(t.src.Resources) {
		switch {
		case len(l.words) == 0:
			t.taken(l)
		case l.words[0] == "#rsc_order" || l.words[0] == "#rsc_colocation":
			constraints = append(constraints, l)
		case l.words[0][0] == '#':
			t.report.Comment(l.at[0])
		default:
			t.line(l)
		}
	}
	for _, l := range constraints {
		t.constraint(l)
	}
}

// line imports one line of haresources: a preferred node, and its resources.
func (t *translator) line(l logicalLine) {
	node := l.words[0]
	if len(t.nodes) > 0 && !containsFold(t.nodes, node) {
		t.report.Changed(l.at[0], "ha.cf does not list node %s; nothing will run there until a node with this name joins", node)
	}
	words, id, clone := explicitID(l.words[1:])
	t.taken(l)
	if len(words) == 0 {
		t.unsupported(l, "no resource follows the node name")
		return
	}
	p := lineBuilder{translator: t, line: l}
	for _, w := range words {
		p.add(w)
	}
	p.finishDirector()
	if len(p.members) == 0 {
		if len(p.clones) == 0 {
			t.report.Unsupported(l.at[0], "nothing on this line has an equivalent in Systole")
		}
		return
	}
	if clone == "" && id != "" && len(p.members) == 1 {
		p.members[0].id = id
	}
	for i, m := range p.members {
		if !m.defined {
			p.members[i].id = t.config.Define(m.object())
		}
	}
	name := p.members[0].id // of the line's outermost resource
	if len(p.members) > 1 {
		name = t.group(p.members, id)
	}
	if clone != "" {
		name = t.config.Define(importer.Object{Kind: "clone", ID: clone, Words: []string{name, "meta", importer.Set("clone-max", fmt.Sprint(max(len(t.nodes), 2))), "clone-node-max=1"}})
	}
	t.lineNames = append(t.lineNames, name)
	t.prefer(name, node)
	for _, clone := range p.clones {
		t.config.Follow(name, clone)
	}
}

func (t *translator) prefer(name, node string) {
	t.config.Define(importer.Object{Kind: "location", ID: "rsc_location_" + name,
		Words: []string{name, "rule", "$id=" + importer.Quote("preferred_location_"+name), "100:", "#uname", "eq", importer.Quote(node)}})
}

// group defines a line's group. Without an explicit id, it is named as Heartbeat's converter did: group_1, group_11 and so on.
func (t *translator) group(members []resource, id string) string {
	if id == "" {
		id = fmt.Sprintf("group_%d", 1+10*t.groups)
	}
	t.groups++
	var words []string
	for _, m := range members {
		words = append(words, m.id)
	}
	return t.config.Define(importer.Object{Kind: "group", ID: id, Words: words})
}

// explicitID takes #NAME or #clone:NAME off the end of a line; what follows it is a comment.
func explicitID(words []string) (rest []string, id, clone string) {
	for i, w := range words {
		if name, ok := strings.CutPrefix(w, "#clone:"); ok {
			return words[:i], "", name
		}
		if name, ok := strings.CutPrefix(w, "#"); ok {
			return words[:i], name, ""
		}
	}
	return words, "", ""
}

// constraint imports a special comment of Heartbeat's converter: "#rsc_order FROM ACTION before|after TO" or
// "#rsc_colocation FROM TO SCORE".
func (t *translator) constraint(l logicalLine) {
	w := l.words
	actions := []string{"start", "stop", "promote", "demote"}
	switch {
	case w[0] == "#rsc_order" && len(w) == 5 && (w[3] == "before" || w[3] == "after") && slices.Contains(actions, w[2]):
		first, then := w[1], w[4]
		if w[3] == "after" {
			first, then = then, first
		}
		if t.known(l, first, then) {
			t.config.Define(importer.Object{Kind: "order", ID: "rsc_order_" + w[1] + "_" + w[4], Words: []string{"Mandatory:", first + ":" + w[2], then + ":" + w[2]}})
		}
	case w[0] == "#rsc_colocation" && len(w) == 4:
		score, err := score.Parse(w[3])
		if err != nil {
			t.unsupported(l, "%v", err)
		} else if t.known(l, w[1], w[2]) {
			t.config.Define(importer.Object{Kind: "colocation", ID: "rsc_colocation_" + w[1] + "_" + w[2], Words: []string{score.String() + ":", w[1], w[2]}})
		}
	default:
		t.unsupported(l, "expected #rsc_order FROM start|stop before|after TO, or #rsc_colocation FROM TO SCORE")
	}
}

// known reports whether all ids are defined, and marks the line accordingly.
func (t *translator) known(l logicalLine, ids ...string) bool {
	for _, id := range ids {
		if !t.config.Defined(id) {
			t.unsupported(l, "there is no resource %s", id)
			return false
		}
	}
	t.taken(l)
	return true
}

// properties defines the cluster options that Heartbeat's converter set, and the stickiness.
func (t *translator) properties() {
	stickiness := "0"
	switch {
	case t.noFailback && t.ipfail: // INFINITY would keep resources on a node that has lost its ping nodes
		stickiness = fmt.Sprint(ipfailSticky)
	case t.noFailback:
		stickiness = "INFINITY"
	}
	t.report.Changed(t.failbackAt, "failback is now controlled by resource-stickiness, which is set to %s in rsc_defaults", stickiness)
	t.config.Define(importer.Object{Kind: "property", ID: "cib-bootstrap-options", Words: append([]string{
		importer.Break, "symmetric-cluster=true", "no-quorum-policy=stop",
		importer.Break, importer.Set("stonith-enabled", fmt.Sprint(t.fences > 0)), "stonith-action=reboot", "startup-fencing=true",
		importer.Break, "stop-orphan-resources=true", "stop-orphan-actions=true", "cluster-delay=60s", importer.Break,
	}, importer.Words(t.takeover())...)})
	t.config.Define(importer.Object{Kind: "rsc_defaults", ID: "rsc-options", Words: []string{importer.Set("resource-stickiness", stickiness)}})
	t.config.Define(importer.Object{Kind: "op_defaults", ID: "op-options", Words: []string{"timeout=20s"}})
}

// defaultDeadtime is the deadtime in Heartbeat's sample ha.cf.
const defaultDeadtime = 30 * time.Second

// takeover returns the options for what a node does when its peer is lost. Without STONITH, Heartbeat took over
// everything. A site that had STONITH keeps waiting for fencing, even if its plugin could not be imported.
func (t *translator) takeover() []importer.Setting {
	settings := []importer.Setting{{Name: "two-node-takeover", Value: "fenced"}}
	switch {
	case !t.hadStonith:
		settings = importer.TakeEverything(cmp.Or(t.deadAfter, defaultDeadtime))
		t.report.Deadtime(t.deadtimeAt, t.deadAfter)
	case t.deadAfter > 0:
		settings = append(settings, importer.Setting{Name: "ride-out", Value: importer.Span(t.deadAfter)})
		t.report.Changed(t.deadtimeAt, "this becomes ride-out=%s, which delays fencing; you do not need to raise detect-within", importer.Span(t.deadAfter))
	}
	if len(t.tieBreakers) > 0 {
		settings = append(settings, importer.Setting{Name: "two-node-tiebreaker", Value: strings.Join(t.tieBreakers, " ")})
	}
	return settings
}

// open returns the single file that name refers to from within the file called from.
func (t *translator) open(from, name string) (importer.File, error) {
	if t.src.Open == nil {
		return importer.File{}, fmt.Errorf("this import does not read %s", name)
	}
	files, err := t.src.Open(from, name)
	if len(files) != 1 {
		return importer.File{}, cmp.Or(err, fmt.Errorf("%s does not name one file", name))
	}
	return files[0], nil
}

func containsFold(list []string, s string) bool {
	return slices.ContainsFunc(list, func(x string) bool { return strings.EqualFold(x, s) })
}
