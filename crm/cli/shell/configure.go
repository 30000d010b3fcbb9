package shell

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/admin/verify"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/config/options"
	"systole/crm/service/inquiry"
	"systole/crm/setup/importer/oldcib"
	"systole/crm/setup/importer/takeover"
	"systole/resources"
)

// This file implements "crm configure". Most commands edit only the draft of the [editSession], until it is committed.

// objectCommand declares the command for one statement of the configuration language, such as "primitive".
func objectCommand(name, args, short, example string, aliases ...string) *Command {
	return &Command{
		Name: name, Aliases: aliases, Args: args, Short: short, Example: example,
		Min: 1, Max: -1, Raw: true, Changes: true, Run: define, Complete: completeObject(name),
	}
}

// define adds the object that the statement defines to the draft.
func define(ctx context.Context, c *Call) error {
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	s := c.stmt
	if slices.Contains(s.Args(), "--dry-run") {
		s = clitext.FromArgs(append([]string{s.Keyword()}, c.Args...))
	}
	for _, a := range s.Args() {
		name, lacksValue := strings.CutSuffix(a, "=")
		if lacksValue && slices.Contains([]string{"property", "rsc_defaults", "op_defaults"}, s.Keyword()) {
			return exit.Errorf(exit.Usage, "%s has no value; use %s=VALUE, or remove the setting with crm configure edit", name, name)
		}
	}
	return exit.With(exit.Usage, e.draft.Define(s, clitext.Create))
}

func configureShow(ctx context.Context, c *Call) error {
	if len(c.Args) > 0 && strings.HasPrefix(c.Args[0], "@") {
		return showVersion(ctx, c, strings.TrimPrefix(c.Args[0], "@"), c.Args[1:])
	}
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	text, err := e.draft.Show(c.Args, e.from, clitext.ShowOptions{Root: e.base.Root(), DocumentOrder: !c.opts.sorted, Secrets: c.secrets(ctx, e.draft)})
	if err != nil {
		return exit.With(exit.NoSuch, err)
	}
	c.IO.Printf("%s", text)
	return nil
}

// configureSave writes objects to a file, in the CIB's own order.
func configureSave(ctx context.Context, c *Call) error {
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	selection, file := c.Args[:len(c.Args)-1], c.Args[len(c.Args)-1]
	text, err := e.draft.Show(selection, e.from, clitext.ShowOptions{Root: e.base.Root(), DocumentOrder: true})
	switch {
	case err != nil:
		return exit.With(exit.NoSuch, err)
	case file == "-":
		c.IO.Printf("%s", text)
		return nil
	}
	if err := c.RefuseDryRun(); err != nil {
		return err
	}
	return source.WriteFile(file, []byte(text))
}

// configureLoad loads a file in crm syntax or XML into the draft.
func configureLoad(ctx context.Context, c *Call) error {
	args, asXML := c.Args, false
	if args[0] == "xml" {
		args, asXML = args[1:], true
	}
	if len(args) == 1 { // the method may be left out
		args = []string{"update", args[0]}
	}
	if len(args) != 2 {
		return exit.Errorf(exit.Usage, "specify the method (update, replace or push) and the file")
	}
	mode, ok := map[string]clitext.LoadMode{"update": clitext.LoadUpdate, "replace": clitext.LoadReplace, "push": clitext.LoadPush}[args[0]]
	if !ok {
		return exit.Errorf(exit.Usage, "%q is not a load method; use update, replace or push", args[0])
	}
	doc, err := c.ReadInput(args[1])
	if err != nil {
		return err
	}
	if len(bytes.TrimSpace(doc)) == 0 || mode != clitext.LoadUpdate && clitext.Blank(string(doc)) {
		return exit.With(exit.DataErr, WithInputName(args[1], errors.New("the input defines no objects, so nothing was loaded; to delete the configuration, use crm configure erase")))
	}
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	if c.Source.Live() {
		if err := checkLoadSize(e.base.Root(), string(doc)); err != nil {
			return exit.With(exit.Config, WithInputName(args[1], err))
		}
	}
	e.mayBeOld = true
	if asXML || strings.HasPrefix(strings.TrimSpace(string(doc)), "<") {
		return exit.With(exit.DataErr, WithInputName(args[1], c.loadXML(e, doc, mode)))
	}
	before := e.root()
	if err := e.draft.Load(string(doc), mode); err != nil {
		return exit.With(exit.DataErr, WithInputName(args[1], err))
	}
	c.keepNodeStates(e, before)
	if mode == clitext.LoadUpdate && hasKeepOptions(string(doc)) {
		c.keepClusterOptions(e, before)
	}
	c.applyImportStep(e, oldcib.Programs)
	c.adaptToLiveCluster(e, nil)
	return nil
}

// loadXML loads an XML configuration into the draft, upgrading it from an older schema if necessary.
func (sh *Shell) loadXML(e *editSession, doc []byte, mode clitext.LoadMode) error {
	old, err := cib.Parse(doc)
	if err != nil {
		return err
	}
	root, notes, err := oldcib.Upgrade(old)
	sh.printUpgradeNotes(notes)
	if err != nil {
		return err
	}
	before := e.root()
	hasServices, hasDevices := verify.InUse(before)
	updatesClusterInUse := mode == clitext.LoadUpdate && (hasServices || hasDevices)
	if err := e.draft.LoadXML(root, mode); err != nil {
		return err
	}
	e.imported = true
	sh.keepNodeStates(e, before)
	sh.applyImportStep(e, oldcib.Programs)
	if oldcib.FromHeartbeat(old) && !updatesClusterInUse { // a cluster in use keeps its own takeover options
		sh.applyImportStep(e, oldcib.Takeover)
		sh.Info(`ha.cf was not read; to keep its deadtime and ping nodes, use "crm import cib" instead`)
		sh.infoEach(takeover.Of(e.draft.Configuration(), nil, sh.Now()))
	}
	sh.adaptToLiveCluster(e, root)
	return nil
}

// applyImportStep applies one conversion to the draft, and prints its notes.
func (sh *Shell) applyImportStep(e *editSession, step func(*cib.Element, time.Time) (*cib.Element, cib.Notes)) {
	conf, notes := step(e.draft.Configuration(), sh.Now())
	if conf != e.draft.Configuration() {
		e.draft.Replace(conf)
	}
	sh.printUpgradeNotes(notes)
}

// adaptToLiveCluster prepares a loaded configuration, which may come from another cluster manager, for the running
// cluster. doc is the loaded XML, or nil if the input was in crm syntax.
func (sh *Shell) adaptToLiveCluster(e *editSession, doc *cib.Element) {
	if !sh.Source.Live() {
		return
	}
	if conf := change.WithoutOldManager(e.root()).Child("configuration"); conf != e.draft.Configuration() {
		e.draft.Replace(conf)
	}
	if doc != nil && change.CanAdoptServices(e.base.Root(), doc, sh.Now()) {
		e.predecessor = doc
		sh.Info("the old cluster is in maintenance mode, so its transient node attributes are imported too")
	}
}

// configureDelete deletes objects. An unknown ID is an error unless forced, which lets a script be run twice.
func configureDelete(ctx context.Context, c *Call) error {
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	force, _ := c.Flags.GetBool("force")
	var ids []string
	for _, word := range c.Args {
		matching, _ := e.draft.Select([]string{word}, nil) // Delete reports an unknown ID
		switch {
		case len(matching) == 0 && !e.draft.Has(word) && (force || c.opts.force):
			c.Info("there is no object %q, so there is nothing to delete", word)
		case !clitext.IsPattern(word) || len(matching) == 0:
			ids = append(ids, word)
		case len(matching) > 1:
			return exit.Errorf(exit.Multiple, "%s matches several objects (%s); name each object that you want to delete", word, strings.Join(matching, ", "))
		default:
			ids = append(ids, matching[0])
		}
	}
	before := resourceIDs(e.root())
	notes, err := e.draft.Delete(ids...)
	if err != nil {
		return exit.With(exit.NoSuch, err)
	}
	if force {
		e.forceDeleted = append(e.forceDeleted, subtract(before, resourceIDs(e.root()))...)
	}
	c.infoEach(notes)
	return nil
}

func forceFlag(fs *pflag.FlagSet) {
	fs.Bool("force", false, "delete resources even if they are running, and ignore IDs that do not exist")
}

func configureRename(ctx context.Context, c *Call) error {
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	if oldID, newID := c.Args[0], c.Args[1]; c.opts.force && !e.draft.Has(oldID) && e.draft.Has(newID) {
		c.Info("there is no object %q, and %q already exists, so nothing was renamed", oldID, newID)
		return nil
	}
	return exit.With(exit.NoSuch, e.draft.Rename(c.Args[0], c.Args[1]))
}

func configureVerify(ctx context.Context, c *Call) error {
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	found := verify.Check(ctx, e.root(), c.Agents)
	c.WarnOfFindings(found)
	return verify.Error(found)
}

func configureCommit(ctx context.Context, c *Call) error {
	force := c.opts.force
	for _, a := range c.Args {
		switch a {
		case "force":
			force = true
		case "replace": // accepted for crmsh; a commit is always a patch with a version check
		default:
			return exit.Errorf(exit.Usage, "%q is not a valid option for commit; usage: %s", a, "commit [force] [replace]")
		}
	}
	return c.commit(ctx, force)
}

func configureRefresh(ctx context.Context, c *Call) error {
	c.edit = nil
	_, err := c.openEdit(ctx)
	return err
}

func configureErase(ctx context.Context, c *Call) error {
	if len(c.Args) == 1 && c.Args[0] != "nodes" {
		return exit.Errorf(exit.Usage, "the only argument that erase accepts is \"nodes\"")
	}
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	if len(c.Args) == 1 {
		e.draft.EraseNodes()
	} else {
		e.draft.Erase()
	}
	return nil
}

func configureSet(ctx context.Context, c *Call) error {
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	if c.Args[1] == "" {
		return exit.Errorf(exit.Usage, "specify the new value of %s", c.Args[0])
	}
	return exit.With(exit.NoSuch, e.draft.Set(c.Args[0], c.Args[1]))
}

func configureModgroup(ctx context.Context, c *Call) error {
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	a := c.Args
	switch {
	case a[1] == "add" && len(a) == 3:
		err = e.draft.AddToGroup(a[0], a[2], "", "")
	case a[1] == "add" && len(a) == 5 && (a[3] == "after" || a[3] == "before"):
		err = e.draft.AddToGroup(a[0], a[2], a[3], a[4])
	case a[1] == "remove" && len(a) == 3:
		err = e.draft.RemoveFromGroup(a[0], a[2])
	default:
		return exit.Errorf(exit.Usage, "usage: modgroup GROUP add ID [after|before ID], or modgroup GROUP remove ID")
	}
	return exit.With(exit.NoSuch, err)
}

func configureUpgrade(ctx context.Context, c *Call) error {
	if len(c.Args) > 0 && c.Args[0] != "force" {
		c.warnIgnored(c.Args[0])
	}
	before, after, notes, err := c.Source.Upgrade(ctx, source.Change{Client: "crm configure upgrade", DryRun: c.opts.dryRun})
	if err != nil {
		return err
	}
	c.printUpgradeNotes(notes)
	c.edit = nil
	if c.opts.dryRun {
		return c.printPreview(ctx, c.Source, inquiry.Case{Before: before.Root(), After: after.Root(), Now: c.Now()})
	}
	return c.await(ctx, c.Source, before.Root())
}

// printUpgradeNotes prints what an upgrade changed, and warns of what it dropped.
func (sh *Shell) printUpgradeNotes(notes cib.Notes) {
	sh.infoEach(notes.Changed)
	for _, n := range notes.Lost {
		sh.Warn("%s", n)
	}
}

func configureSchema(ctx context.Context, c *Call) error {
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	if len(c.Args) == 0 {
		c.IO.Println(e.base.Root().Get("validate-with"))
		return nil
	}
	if !strings.HasPrefix(c.Args[0], "pacemaker-") && c.Args[0] != "none" {
		return exit.Errorf(exit.Usage, "%q is not a known schema; the current one is %s", c.Args[0], cib.CurrentSchema)
	}
	return c.update(ctx, "configure schema", func(root *cib.Element) (*cib.Element, error) {
		return root.With("validate-with", c.Args[0]), nil
	})
}

// property is a cluster option.
type property struct {
	Name string `json:"name"`
	// Value is the effective value: the configured value if there is one, otherwise the default.
	Value string `json:"value"`
	// Set is true if the option is set in the configuration.
	Set bool `json:"set"`
	// Default is the default value. For an option that the cluster does not recognize, the default, type, allowed values
	// and description are all empty.
	Default string `json:"default"`
	Type    string `json:"type"`
	// Values are the allowed values, if the option has a fixed set of them.
	Values []string `json:"values"`
	// Short is a short description of the option.
	Short string `json:"short"`
}

// configureGetProperty returns the named cluster property, or all of them.
func configureGetProperty(ctx context.Context, c *Call) ([]property, error) {
	e, err := c.openEdit(ctx)
	if err != nil {
		return nil, err
	}
	names := c.Args
	if len(names) == 0 {
		names = options.Properties()
	}
	asBool, _ := c.Flags.GetBool("true")
	configured := options.Read(e.draft.Configuration(), c.Now())
	var all []property
	for _, name := range names {
		p, known := options.Property(name)
		value, set := configured.Lookup(name)
		switch {
		case set:
		case known || asBool:
			value = p.Default
		default:
			return nil, exit.Errorf(exit.NoSuch, "%q is not set and is not a known property; crm configure get-property lists the known ones", name)
		}
		if asBool {
			on, _ := cib.ParseBool(value)
			value = strconv.FormatBool(on)
		}
		all = append(all, property{name, value, set, p.Default, string(p.Type), p.Values, strings.TrimSpace(p.Short)})
	}
	return all, nil
}

// printProperty prints the value of a property. Without an argument it lists the names, which needs no cluster.
func printProperty(ctx context.Context, c *Call) error {
	if len(c.Args) == 0 {
		return printLines(c, options.Properties())
	}
	all, err := configureGetProperty(ctx, c)
	for _, p := range all {
		c.IO.Println(p.Value)
	}
	return err
}

// configureTimeouts sets the operation timeouts of primitives to the values that their agents recommend.
func configureTimeouts(ctx context.Context, c *Call) error {
	e, err := c.openEdit(ctx)
	if err != nil {
		return err
	}
	for _, id := range c.Args {
		prim := cib.FindID(e.draft.Configuration(), id)
		v := effective.Read(cib.New("cib").Append(e.draft.Configuration()), c.Now())
		r, ok := v.Resource(id)
		if !ok || prim == nil || prim.Name() != "primitive" {
			return exit.Errorf(exit.NoSuch, "there is no primitive %q", id)
		}
		if err := clitext.OwnsOperations(prim); err != nil {
			return exit.With(exit.Usage, err)
		}
		agent, err := c.Agents.ParseID(ctx, r.Agent().String())
		if err != nil {
			return err
		}
		m, err := c.Agents.Metadata(ctx, agent)
		if err != nil {
			return err
		}
		ops := slices.Collect(prim.Child("operations").Each("op"))
		tooShort := verify.ShortOfTime(e.draft.Configuration(), id, m, c.Now())
		ops = append(ops, missingOperations(v, r, m, e.draft.Configuration(), tooShort)...)
		for i, op := range ops {
			if t := verify.Advised(m, op.Get("name"), op.Get("role"), v.Values(op, "instance_attributes")["OCF_CHECK_LEVEL"]); t != "" {
				ops[i] = op.With("timeout", t)
			}
		}
		changed := slices.Clone(prim.Children())
		if i := slices.Index(changed, prim.Child("operations")); i >= 0 {
			changed[i] = changed[i].WithChildren(ops...)
		} else if len(ops) > 0 {
			changed = append(changed, cib.New("operations").WithChildren(ops...))
		}
		if err := e.draft.Define(clitext.XMLStatement(prim.WithChildren(changed...)), clitext.Update); err != nil {
			return err
		}
	}
	return nil
}

// missingOperations returns new <op> elements for start, stop, promote, demote and the actions in tooShort. It skips an action if
// the primitive already defines it, or if the agent recommends no timeout for it.
func missingOperations(v *effective.View, r effective.Resource, m *resources.Metadata, conf *cib.Element, tooShort []string) (ops []*cib.Element) {
	actions := []string{"start", "stop"}
	if clone, _ := v.Cloned(r); clone.Promotable {
		actions = append(actions, "promote", "demote")
	}
	actions = append(actions, subtract(tooShort, actions)...)
	for op := range r.Source.Child("operations").Each("op") {
		actions = subtract(actions, []string{op.Get("name")})
	}
	for _, action := range actions {
		if verify.Advised(m, action, "", "") != "" {
			ops = append(ops, change.WithFreeIDs(cib.New("op", "name", action, "interval", "0", "id", r.ID+"-"+action+"-0"), conf))
		}
	}
	return ops
}
