// Package oldcib imports the configuration of Heartbeat 2 or Pacemaker, as XML or as crm text.
//
// [cib.Upgrade] changes only the XML vocabulary. This package replaces the programs that do not run here, and sets the
// takeover that the old cluster had. Its report has remarks instead of lines, and never quotes a parameter.
package oldcib

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/admin/verify"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/setup/importer"
	"systole/crm/setup/importer/haresources"
)

// Source is the input of [Import].
type Source struct {
	File importer.File
	// Cluster is ha.cf. Its Text is empty if the user gave none.
	Cluster importer.File
	Names   importer.Resolver
	// Now is the time for which date rules are evaluated.
	Now time.Time
}

// translator edits the CIB in root, and collects notes for the report on what it changed or could not import.
type translator struct {
	root  *cib.Element
	now   time.Time
	notes cib.Notes

	unfinished []string // fence devices that lack a parameter
}

func (t *translator) conf() *cib.Element    { return t.root.Child("configuration") }
func (t *translator) view() *effective.View { return effective.Read(t.root, t.now) }

func (t *translator) setConf(conf *cib.Element) {
	t.root = cib.Empty().Root().WithChildren(conf, cib.New("status"))
}

func (t *translator) replace(old, e *cib.Element) { t.root = change.With(t.root, old, e) }

func (t *translator) changed(format string, args ...any) {
	t.notes.Changed = append(t.notes.Changed, fmt.Sprintf(format, args...))
}

func (t *translator) lost(format string, args ...any) {
	t.notes.Lost = append(t.notes.Lost, fmt.Sprintf(format, args...))
}

// Upgrade calls [cib.Upgrade] on an outdated document, but drops its notes on obsolete programs, since [Programs] replaces those.
func Upgrade(root *cib.Element) (*cib.Element, cib.Notes, error) {
	if root.Name() == "configuration" {
		root = cib.New("cib").WithChildren(root)
	}
	if root.Name() != "cib" || !cib.Outdated(root) {
		return root, cib.Notes{}, nil
	}
	root, notes, err := cib.Upgrade(root)
	notes.Lost = slices.DeleteFunc(notes.Lost, func(n string) bool { return slices.Contains(notes.Programs, n) })
	return root, notes, err
}

// Programs replaces the STONITH plugins and Heartbeat scripts of a configuration. If there are none, it returns conf.
func Programs(conf *cib.Element, now time.Time) (*cib.Element, cib.Notes) {
	t := &translator{now: now}
	t.setConf(conf)
	t.programs()
	return t.conf(), t.notes
}

func (t *translator) programs() {
	v := t.view()
	for _, r := range v.Resources() {
		switch {
		case isPlugin(r):
			t.device(v, r)
		case r.Class == scriptClass:
			t.script(v, r)
		}
	}
}

// Import translates an old cluster's configuration, and its ha.cf if there is one.
func Import(src Source) importer.Result {
	r := importer.Result{Report: &importer.Report{Names: src.Names}}
	t := &translator{now: src.Now}
	if err := t.read(src.File.Text); err != nil {
		r.Err = fmt.Errorf("%s: %w", src.File.Name, err)
		return r
	}
	t.programs()
	t.dropPlugins()
	t.root = change.WithoutOldManager(t.root)
	cluster := haresources.ReadCluster(haresources.Source{Cluster: src.Cluster, Names: src.Names}, r.Report, t.view().Options().Fencing())
	t.takeover(cluster.Takeover)
	t.reportLeftovers()
	if cluster.Config.Empty() { // ha.cf added no ping resource
		t.reportUnsetPingd()
	}
	r.Report.Unfinished = append(r.Report.Unfinished, t.unfinished...)
	r.Nodes = t.nodes()
	r.Config, r.Err = t.config(cluster.Config)
	for _, note := range t.notes.Changed {
		r.Report.Remark(src.File.Name, importer.Changed, note)
	}
	for _, note := range t.notes.Lost {
		r.Report.Remark(src.File.Name, importer.Unsupported, note)
	}
	r.Report.Finish()
	return r
}

func (t *translator) read(text string) (err error) {
	text = strings.TrimPrefix(text, "\ufeff")
	if strings.HasPrefix(strings.TrimSpace(text), "<") {
		err = t.readXML(text)
	} else {
		draft := clitext.NewDraft(nil)
		err = draft.Load(text, clitext.LoadUpdate)
		t.setConf(draft.Configuration())
	}
	if err == nil && len(t.view().Resources()) == 0 {
		return errors.New("the configuration has no resources")
	}
	return err
}

func (t *translator) readXML(text string) error {
	old, err := cib.Parse([]byte(text))
	if err != nil {
		return err
	}
	root, notes, err := Upgrade(old)
	if err != nil {
		return err
	}
	draft := clitext.NewDraft(nil)
	if err := draft.LoadXML(root, clitext.LoadReplace); err != nil {
		return err
	}
	t.notes = notes
	t.setConf(draft.Configuration())
	if FromHeartbeat(old) {
		t.initScripts(old)
	}
	return nil
}

// FromHeartbeat reports whether Heartbeat 2 wrote a document, or its configuration section.
func FromHeartbeat(doc *cib.Element) bool {
	if doc.Name() == "configuration" {
		doc = cib.New("cib").WithChildren(doc)
	}
	return cib.Outdated(doc) && cib.IsHeartbeat(doc)
}

// reportLeftovers reports the remaining objects that depend on the old cluster manager.
func (t *translator) reportLeftovers() {
	for _, f := range verify.Foreign(t.root) {
		t.lost("%s: %s", cmp.Or(f.Object, "cib"), f.Msg)
	}
	for _, r := range t.view().Resources() {
		if r.Class == "ocf" && r.Type == "pingd" {
			t.lost("%s: the daemon pingd is gone: use ocf:pacemaker:ping, with the ping nodes in host_list", r.ID)
		}
	}
}

// reportUnsetPingd reports the constraints that relied on a pingd which ha.cf started.
func (t *translator) reportUnsetPingd() {
	pings := func(r effective.Resource) bool { return r.Type == "ping" || r.Type == "pingd" }
	if slices.ContainsFunc(t.view().Resources(), pings) {
		return
	}
	for location := range t.conf().Child("constraints").Each("rsc_location") {
		if readsPingd(location) {
			t.lost("%s: nothing sets the node attribute pingd, so this rule may keep its resource stopped: import ha.cf too, or add a clone of ocf:pacemaker:ping", location.ID())
		}
	}
}

func readsPingd(e *cib.Element) bool {
	return e.Get("attribute") == "pingd" || e.Get("score-attribute") == "pingd" || slices.ContainsFunc(e.Children(), readsPingd)
}

// config returns the edited document as crm text, followed by fromHaCf. The new cluster assigns its own node IDs, so a node is
// kept only if it has attributes, and is identified by its name.
func (t *translator) config(fromHaCf importer.Config) (c importer.Config, err error) {
	var withAttributes []*cib.Element
	for node := range t.conf().Child("nodes").Each("node") {
		if len(node.Children()) > 0 {
			withAttributes = append(withAttributes, node.With("id", node.Get("uname")))
		}
	}
	if nodes := t.conf().Child("nodes"); nodes != nil {
		t.replace(nodes, nodes.WithChildren(withAttributes...))
	}
	draft := clitext.NewDraft(t.conf())
	for _, o := range fromHaCf.Objects() {
		if draft.Has(o.ID) {
			return c, fmt.Errorf("pingd of ha.cf becomes a resource named %s, but the configuration has that id already: rename that object", o.ID)
		}
	}
	text, err := draft.Show(nil, nil, clitext.ShowOptions{DocumentOrder: true})
	return importer.Verbatim(text + fromHaCf.Text()), err
}
