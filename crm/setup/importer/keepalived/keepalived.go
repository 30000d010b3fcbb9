// Package keepalived imports keepalived.conf (2.2). VRRP instances become groups of addresses that prefer their former
// nodes. Virtual servers become an IPVS director in the group with their address, with checkers as its health checks.
// Tracked scripts, files and interfaces become node attributes. Notify scripts become a clone that follows the group.
//
// Each file is preprocessed (preprocess.go), parsed into blocks (tree.go), and read into a [site] by one table of
// [keywords] for each kind of block. The sites of all machines are merged (plan.go), and then written (assemble.go).
// Reading marks a line only as understood; it counts as imported once the result uses it.
//
// Where keepalived's manual and the program differ, this package follows the program, which
// integration/namespaces/keepalived checks step by step.
package keepalived

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"systole/crm/setup/importer"
)

// Source is one machine's keepalived.conf.
type Source struct {
	File importer.File
	// Node is the cluster node the file is from; "" is unknown.
	Node string
	// Open gives the files that an include line names; nil gives none.
	Open importer.Opener
	// HasScriptAccount says that the account [ScriptAccount] is known to exist.
	HasScriptAccount bool
}

// ScriptAccount is the account that keepalived runs scripts as, if it exists and the file names no other.
const ScriptAccount = "keepalived_script"

// Import translates the files of one or more directors. Settings that they share appear once. Differences are kept for
// each node where the cluster can do that, and are reported otherwise.
func Import(sources ...Source) importer.Result { return translate(sources, (*plan).assemble) }

// translate reads and merges the sources, and lets write produce the configuration.
func translate(sources []Source, write func(*plan, *importer.Config)) importer.Result {
	report := &importer.Report{}
	var ids []string
	for _, src := range sources {
		ids = append(ids, configID(src.Node))
	}
	var sites []*site
	var errs []error
	for _, src := range sources {
		s, err := read(src, ids, report)
		sites = append(sites, s)
		errs = append(errs, err)
	}
	sharePools(sites)
	r := importer.Result{Report: report, Err: errors.Join(errs...)}
	p := newPlan(report, sites)
	write(p, &r.Config)
	r.Nodes = p.nodes
	report.Finish()
	return r
}

// configID returns a node's name as keepalived compares it with the ID after an @.
func configID(node string) string {
	id, _, _ := strings.Cut(node, ".")
	return id
}

// read parses one machine's file into a site. ids are the config IDs of all machines.
func read(src Source, ids []string, report *importer.Report) (*site, error) {
	p := &preprocessor{
		configID: configID(src.Node), ids: ids, open: src.Open, report: report,
		params: map[string]definition{}, opened: map[importer.Place]opened{}, sources: map[string][]string{},
	}
	p.file(src.File, home)
	if p.err != nil {
		p.lines, p.unknownIDs = nil, nil // the import is refused, so do not translate up to a million lines
	}
	p.reportUnknownIDs()
	statements, err := tree(p.lines, report)
	if p.err != nil {
		err = p.err
	}
	if err == nil && len(statements) == 0 {
		err = fmt.Errorf("%s: the file contains no configuration", src.File.Name)
	}
	t := &translator{report: report, site: &site{node: src.Node, file: src.File.Name, scripts: map[string]*script{}, files: map[string]trackFile{}}, defined: p.defined, open: src.Open}
	t.site.statements = statements
	t.user = defaultUser(statements, src.HasScriptAccount)
	t.collect(statements)
	t.each(statements, root)
	bases := t.site.bases()
	for _, g := range t.site.syncGroups {
		g.shared.rebase(bases, report)
	}
	for _, i := range t.site.instances {
		i.rebase(bases, report)
		i.trackOwnLinks(report)
	}
	t.site.resolveServerAlerts()
	return t.site, err
}

// translator walks the tree of one source and fills its site.
type translator struct {
	report    *importer.Report
	site      *site
	defined   []importer.Place        // the lines of $NAME=VALUE definitions, which may contain a password
	addresses map[string][]*statement // virtual_server_group by name
	open      importer.Opener         // for the scripts that the file names; may be nil
	entries   int                     // the number of services and real servers read so far
	user      setting                 // USER [GROUP] for scripts without a user of their own; unset means root
}

// setting is a value with its source line. A default has no line, and an absent setting is the zero value.
type setting struct {
	at   importer.Place
	text string
}

// option formats the value as an option of the director.
func (v setting) option(name string) importer.Word {
	return importer.Word{At: v.at, Text: importer.Option(name, v.text)}
}

// handler imports one statement.
type handler func(t *translator, s *statement)

// keywords maps the keywords that a kind of block accepts to their handlers.
type keywords map[string]handler

// each passes every statement of a block to its handler. Like keepalived, it ignores further keywords on the same line.
func (t *translator) each(block []*statement, k keywords) {
	for _, s := range block {
		if do, ok := k[s.keyword()]; ok {
			do(t, s)
			if i := slices.IndexFunc(s.words[1:], func(w word) bool { return !w.quoted && k[w.text] != nil }); i >= 0 {
				t.report.Changed(s.at, "keepalived reads only one keyword per line, so it ignored %q and the rest of the line; to use those keywords, put each on its own line", s.words[i+1].text)
			}
			continue
		}
		t.unsupported(s, "%q is not a valid keyword here%s", s.keyword(), importer.Hint(s.keyword(), slices.Sorted(maps.Keys(k))))
	}
}

// markRead marks the statement's first line as understood. The line is reported as "not needed" unless the result uses it.
func (t *translator) markRead(s *statement) { t.report.Needless(s.at, "") }

// within reads a block whose opening line has no meaning of its own.
func (t *translator) within(s *statement, k keywords) {
	t.report.Comment(s.at)
	t.each(s.block, k)
}

// changed marks a statement and its whole block as changed.
func (t *translator) changed(s *statement, format string, args ...any) {
	t.report.Changed(s.at, format, args...)
	t.inside(s, func(at importer.Place) { t.report.Changed(at, "part of the %s block above", s.keyword()) })
}

// needless marks a statement and its whole block as not needed.
func (t *translator) needless(s *statement, format string, args ...any) {
	t.report.Needless(s.at, format, args...)
	t.inside(s, func(at importer.Place) { t.report.Needless(at, "part of the %s block above", s.keyword()) })
}

// unsupported marks a statement and its whole block as not supported.
func (t *translator) unsupported(s *statement, format string, args ...any) {
	t.report.Unsupported(s.at, format, args...)
	t.inside(s, func(at importer.Place) { t.report.Unsupported(at, "part of the %s block above", s.keyword()) })
}

// inside calls mark for the line of every statement in the block of s, at any depth, except for the line of s itself.
func (t *translator) inside(s *statement, mark func(importer.Place)) {
	for _, sub := range s.block {
		if sub.at != s.at {
			mark(sub.at)
		}
		t.inside(sub, mark)
	}
}

// understood returns a handler that marks the line as understood, and calls do to store its value.
func understood(do func(t *translator, s *statement)) handler {
	return func(t *translator, s *statement) { t.markRead(s); do(t, s) }
}

// store returns a handler that stores a keyword's first argument.
func store(to *setting) handler {
	return understood(func(_ *translator, s *statement) { *to = s.setting() })
}

// flag returns a handler that sets a setting to "yes" if the keyword is on, and otherwise to zero.
func flag(to *setting) handler {
	return understood(func(t *translator, s *statement) {
		*to = setting{}
		if t.on(s) {
			*to = setting{s.at, "yes"}
		}
	})
}

// noteChanged returns a handler for a keyword that works differently here, as text explains.
func noteChanged(text string) handler {
	return func(t *translator, s *statement) { t.changed(s, "%s", text) }
}

func noteNeedless(text string) handler {
	return func(t *translator, s *statement) { t.needless(s, "%s", text) }
}

// noteUnsupported returns a handler for an unsupported keyword. An empty block or value is merely not needed.
func noteUnsupported(text string) handler {
	return func(t *translator, s *statement) {
		if (s.open || len(s.words) > 1) && len(s.block) == 0 && s.rest() == "" {
			t.needless(s, "the block is empty")
			return
		}
		t.unsupported(s, "%s", text)
	}
}

// noEffect is the note for a value that is equivalent to leaving the line out.
const noEffect = "with this value, the setting has no effect"

// unlessZero calls do only for a statement whose value is not zero.
func unlessZero(do handler) handler {
	return func(t *translator, s *statement) {
		if isZero(s.arg(0)) {
			t.needless(s, noEffect)
			return
		}
		do(t, s)
	}
}

// isZero reports whether a value is the number 0 or an unspecified address.
func isZero(value string) bool {
	n, err := strconv.ParseFloat(value, 64)
	return err == nil && n == 0 || value == "0.0.0.0" || value == "::"
}

// unlessOff calls do only for a statement that switches something on.
func unlessOff(do handler) handler {
	return func(t *translator, s *statement) {
		if !t.on(s) {
			t.needless(s, noEffect)
			return
		}
		do(t, s)
	}
}

// alias registers one handler under several names.
func (k keywords) alias(h handler, names ...string) keywords {
	for _, n := range names {
		k[n] = h
	}
	return k
}

func (k keywords) with(more keywords) keywords {
	maps.Copy(k, more)
	return k
}

// on reads the boolean after a keyword. A missing or invalid one means true.
func (t *translator) on(s *statement) bool {
	switch strings.ToLower(s.arg(0)) {
	case "", "on", "true", "yes":
		return true
	case "off", "false", "no":
		return false
	}
	t.report.Changed(s.at, "%q is neither on nor off: the keyword is treated as if it had no value", s.arg(0))
	return true
}
