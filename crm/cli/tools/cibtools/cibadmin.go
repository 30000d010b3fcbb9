package cibtools

import (
	"context"
	"crypto/md5" //nolint:gosec // the digest clients compare, not a secret
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/pastdata"
	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/config/options"
)

// This file implements cibadmin, Pacemaker's tool that queries and changes the CIB (the cluster's configuration and
// status) as XML. Existing scripts depend on its output and exit statuses, so those follow Pacemaker even where they
// surprise: a malformed XPath or --xml-text exits with "no such object", and missing XML with "internal error".

// admin holds the options of cibadmin, which [Cibadmin] describes.
type admin struct {
	scope, xpath string
	scopeLast    bool // --scope was given after --xpath
	paths        bool // --node-path
	noChildren   bool
	allowCreate  bool
	force, local bool
	timeout      int      // in seconds
	data         document // the XML from --xml-text, --xml-file or --xml-pipe
	user         string
	access       string // --show-access
}

// These lists of options are accepted by several commands.
const (
	xmlInputOptions       = "xml-text xml-pipe xml-file"
	inputAndTargetOptions = xmlInputOptions + " scope xpath"
)

var adminCommands = []cmdline.Command{
	{
		Name: "query", Short: "Q", Help: "print the CIB, one section, or the matches of an XPath",
		Takes: "scope xpath node-path no-children show-access", ReadOnly: true,
	},
	{
		Name: "upgrade", Short: "u", Help: "upgrade the configuration to the current schema",
		Refuses: inputAndTargetOptions,
	},
	{Name: "erase", Short: "E", Help: "erase the contents of the whole CIB", Refuses: inputAndTargetOptions},
	{Name: "bump", Short: "B", Help: "increase the epoch by 1"},
	{
		Name: "create", Short: "C", Help: "add an element that does not exist yet",
		Takes: inputAndTargetOptions + " allow-create",
	},
	{
		Name: "modify", Short: "M", Help: "merge changes into an existing element",
		Takes: inputAndTargetOptions + " allow-create",
	},
	{Name: "patch", Short: "P", Help: "apply the output of crm_diff", Takes: xmlInputOptions, Refuses: "scope xpath"},
	{Name: "replace", Short: "R", Help: "replace an element, a section or the whole CIB", Takes: inputAndTargetOptions},
	{
		Name: "delete", Short: "D", Help: "delete the first element with this tag and these attributes",
		Takes: inputAndTargetOptions,
	},
	{
		Name: "delete-all", Short: "d", Help: "delete all elements with this tag and these attributes",
		Takes: inputAndTargetOptions,
	},
	{
		Name: "empty", Short: "a", Help: "print an empty CIB, optionally for the given schema",
		TakesArgs: true, ReadOnly: true,
	},
	{
		Name: "md5-sum", Short: "5", Help: "print the on-disk digest of a document",
		Takes: xmlInputOptions, ReadOnly: true,
	},
	{
		Name: "md5-sum-versioned", Short: "6", Help: "print the on-the-wire digest of a document",
		Takes: xmlInputOptions, ReadOnly: true,
	},
	{Name: "features", Short: "!", Help: "print the features of this build", ReadOnly: true},
}

// Cibadmin is the program cibadmin, which queries and changes the CIB as XML.
var Cibadmin = cmdline.Tool{
	Name:  "cibadmin",
	About: "query and change the CIB as XML",
	Notes: "\nExamples:\n  cibadmin --query --scope resources\n" +
		"  cibadmin --modify --allow-create --scope crm_config --xml-file options.xml\n" +
		"  cibadmin --delete --xml-text '<primitive id=\"old\"/>'\n",
	OnCIB:         true,
	TextOnly:      true,
	Commands:      adminCommands,
	OneCommand:    true,
	NoExtraArgs:   true,
	GlobalOptions: "force timeout user sync-call local node no-bcast",
	Exclusive:     []string{xmlInputOptions, "xpath show-access"},
	Narrowing:     "xpath",
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		var a admin
		fs.BoolVarP(&a.force, "force", "f", false, "allow potentially dangerous operations")
		fs.IntVarP(&a.timeout, "timeout", "t", 30, "seconds to wait for an answer")
		fs.StringVarP(&a.user, "user", "U", "",
			"run the request as this `user` (only root and hacluster may use this option)")
		fs.BoolP("sync-call", "s", false, "ignored; the command always waits for the answer")
		fs.BoolVarP(&a.local, "local", "l", false, "query the local node, whose copy may be out of date")
		fs.BoolVarP(&a.allowCreate, "allow-create", "c", false,
			"with --modify: create the element if it does not exist")
		fs.BoolVarP(&a.noChildren, "no-children", "n", false, "print elements without their children")
		fs.StringVarP(&a.data.text, "xml-text", "X", "", "the XML to use")
		fs.StringVarP(&a.data.file, "xml-file", "x", "", "read the XML from this file")
		fs.BoolVarP(&a.data.pipe, "xml-pipe", "p", false, "read the XML from standard input")
		fs.StringVarP(&a.scope, "scope", "o", "", "section to work on: "+fmt.Sprint(cib.Sections()))
		fs.StringVarP(&a.xpath, "xpath", "A", "",
			"act on the elements that match this XPath, instead of on a section")
		fs.BoolVarP(&a.paths, "node-path", "e", false, "with --xpath: print the paths of the matches")
		fs.StringVarP(&a.access, "show-access", "S", "",
			"with --query and --user: mark the parts that the user may read or write, using `text` or color")
		fs.Lookup("show-access").NoOptDefVal = "auto"
		fs.StringP("node", "N", "", "ignored; all nodes have the same CIB")
		cmdline.Alias(fs, "host", "h", "node")
		fs.BoolP("no-bcast", "b", false, "ignored; a change always reaches all nodes")
		cmdline.Hide(fs, "features", "no-bcast")
		fs.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
			if name == "obj_type" {
				name = "scope"
			}
			return pflag.NormalizedName(name)
		})
		return func(r *cmdline.Call, args []string) error {
			a.data.hasText = fs.Changed("xml-text")
			fs.Visit(func(f *pflag.Flag) { // in the order of the command line
				switch f.Name {
				case "scope":
					a.scopeLast = true
				case "xpath":
					a.scopeLast = false
				}
			})
			return a.run(r, args)
		}
	},
}.Run

// changes are the commands that change the CIB.
var changes = map[string]cib.OpKind{
	"upgrade": cib.OpUpgrade, "erase": cib.OpErase, "bump": cib.OpBump, "create": cib.OpCreate, "modify": cib.OpModify,
	"patch": cib.OpPatch, "replace": cib.OpReplace, "delete": cib.OpDelete, "delete-all": cib.OpDeleteAll,
}

func (a *admin) run(r *cmdline.Call, args []string) error {
	command := r.Command
	switch {
	case command == "":
		return exit.Errorf(exit.Usage, "specify a command, such as --query; --help lists the commands")
	case len(args) > 1:
		return cmdline.ExtraArgError(r.Tool, args[1])
	case a.paths && a.xpath == "":
		r.Ignore("--node-path, which applies only to --xpath")
		a.paths = false
	case strings.HasPrefix(command, "delete") && a.xpath != "" && a.data.given():
		return exit.Errorf(exit.Usage, "both an XPath and XML were given, so nothing was deleted; "+
			"specify either the XPath or the XML, not both")
	case slices.Contains([]string{"erase", "delete-all", "upgrade"}, command) && !a.force:
		return cmdline.PlainError(exit.Unsafe,
			"this command can have far-reaching effects: repeat it with --force to confirm")
	}
	ctx, cancel := context.WithTimeout(r.Ctx, time.Duration(max(a.timeout, 1))*time.Second)
	defer cancel()
	if a.user != "" {
		ctx = api.WithPeer(ctx, api.Peer{User: a.user})
	}
	switch command {
	case "features":
		r.Printf("Pacemaker %s (Build: systole): agent-manpages cibsecrets corosync-ge-2 "+
			"generated-manpages lha monotonic ncurses remote systemd\n", options.Version)
		return nil
	case "empty":
		root := cib.Empty().Root().With("epoch", "1")
		if len(args) == 1 {
			root = root.With("validate-with", args[0])
		}
		printXML(r.Out, root)
		return nil
	case "md5-sum", "md5-sum-versioned":
		return a.digest(r, command == "md5-sum-versioned")
	case "query":
		return a.query(ctx, r)
	}
	return a.change(ctx, r, changes[command])
}

func (a *admin) query(ctx context.Context, r *cmdline.Call) error {
	if a.access != "" {
		return a.showAccess(r)
	}
	src := source.Open(r.Getenv).As(a.user)
	read := src.Read
	if a.local {
		read = src.ReadLocal
	}
	c, err := read(ctx)
	if err != nil {
		return a.callError(src, "query", err)
	}
	if a.xpath != "" {
		return a.find(src, r, c)
	}
	e := c.Root()
	if !knownScope(a.scope) { // scripts rely on getting the whole CIB for an unknown section
		fmt.Fprintf(r.Err, "%s: there is no section %q; using the whole CIB\n", r.Tool, a.scope)
	} else if slices.Contains(cib.Sections(), a.scope) {
		if e = c.Section(a.scope); e == nil {
			return a.callError(src, "query", exit.Errorf(exit.NoSuch, "there is no section %s", a.scope))
		}
	}
	printXML(r.Out, a.trimmed(e))
	return nil
}

func knownScope(scope string) bool {
	return slices.Contains(append(cib.Sections(), "", "cib", "all"), scope)
}

func (a *admin) trimmed(e *cib.Element) *cib.Element {
	if a.noChildren {
		return e.WithChildren()
	}
	return e
}

// find prints the matches of --xpath.
func (a *admin) find(src *source.Source, r *cmdline.Call, c *cib.CIB) error {
	x, err := cib.CompileXPath(a.xpath)
	if err != nil {
		return a.callError(src, "query", exit.With(exit.NoSuch, err))
	}
	found, err := x.Find(c.Root())
	switch {
	case err != nil:
		return a.callError(src, "query", exit.With(exit.NoSuch, err))
	case len(found) == 0:
		return a.callError(src, "query", cmdline.ExitSilently(exit.NoSuch))
	case a.paths:
		for _, p := range found {
			r.Println(p.IDPath(c.Root()))
		}
	case len(found) == 1:
		printXML(r.Out, a.trimmed(found[0].In(c.Root())))
	default:
		var all []*cib.Element
		for _, p := range found {
			all = append(all, a.trimmed(p.In(c.Root())))
		}
		printXML(r.Out, cib.New("xpath-query").WithChildren(all...))
	}
	return nil
}

// change carries out one of the commands that change the CIB.
func (a *admin) change(ctx context.Context, r *cmdline.Call, kind cib.OpKind) (err error) {
	src := source.Open(r.Getenv).As(a.user)
	callFailed := func(err error) error { return a.callError(src, string(kind), err) }
	if !knownScope(a.scope) {
		return callFailed(exit.Errorf(exit.NoSuch, "there is no section %q; valid sections are %s",
			a.scope, strings.Join(cib.Sections(), ", ")))
	}
	if kind == cib.OpUpgrade {
		_, _, notes, err := src.Upgrade(ctx, source.Change{Client: "cibadmin"})
		printUpgradeNotes(r, notes)
		if err != nil {
			return callFailed(err)
		}
		return nil
	}
	if err := a.checkXPathInScope(ctx, src); err != nil {
		return callFailed(err)
	}
	op := cib.Op{Kind: kind, Section: a.scope, XPath: a.xpath, AllowCreate: a.allowCreate}
	if a.data.given() {
		if op.Data, err = a.readXML(r, src, callFailed); err != nil {
			return err
		}
	}
	if op.Data == nil && needsXML(op) {
		return callFailed(exit.Errorf(exit.Software, "no XML given: use -X, -x or -p")) // the status is Pacemaker's
	}
	if err := pastdata.RefuseReplacement(ctx, src, op, a.force); err != nil {
		return callFailed(err)
	}
	output, err := write(ctx, src, op)
	if exit.Of(err) == exit.Exists && op.Data != nil {
		failed := cib.New("failed_update", "id", op.Data.ID(), "object_type", op.Data.Name(),
			"operation", "cib_"+string(kind), "reason", "File exists").Append(op.Data)
		printXML(r.Out, cib.New("failed").Append(failed))
	}
	if err != nil {
		return callFailed(err)
	}
	r.Printf("%s", output)
	return nil
}

// readXML reads the XML for a change. If that is a whole CIB in another format, it converts it.
func (a *admin) readXML(r *cmdline.Call, src *source.Source, callFailed func(error) error) (*cib.Element, error) {
	var data *cib.Element
	text, err := a.data.read(r)
	if err == nil && src.Live() { // if the daemon would refuse it, do not spend the memory to build it
		if err := cib.CheckRequest(nil, string(text)); err != nil {
			return nil, callFailed(err)
		}
	}
	if err == nil {
		data, err = cib.Parse(text)
	}
	switch {
	case err != nil && a.data.hasText:
		return nil, callFailed(exit.With(exit.NoSuch, err)) // the status is Pacemaker's
	case err != nil:
		return nil, cmdline.PlainError(exit.Config, "%s cannot be read as XML: %v", a.data.name(), err)
	case data.Name() != "cib":
		return data, nil
	}
	convert := cib.ConvertLegacy             // only the formats of Heartbeat and Pacemaker 3
	if a.scope != "" && cib.Outdated(data) { // one section will go into a CIB with another schema
		convert = cib.Upgrade
	}
	data, notes, err := convert(data)
	if err != nil {
		return nil, callFailed(err)
	}
	printUpgradeNotes(r, notes)
	return data, nil
}

func needsXML(op cib.Op) bool {
	switch op.Kind {
	case cib.OpCreate, cib.OpModify, cib.OpReplace, cib.OpPatch:
		return true
	case cib.OpDelete, cib.OpDeleteAll:
		return op.XPath == ""
	}
	return false
}

// checkXPathInScope refuses "--xpath X --scope S" if X matches outside S. In Pacemaker the later option wins, but here
// the XPath always does, so such a call would change more than its author expects.
func (a *admin) checkXPathInScope(ctx context.Context, src *source.Source) error {
	if a.xpath == "" || !a.scopeLast || !slices.Contains(cib.Sections(), a.scope) {
		return nil
	}
	c, err := src.Read(ctx)
	if err != nil {
		return err
	}
	inside := map[*cib.Element]bool{}
	if section := c.Section(a.scope); section != nil {
		for e := range cib.All(section) {
			inside[e] = true
		}
	}
	found, _ := cib.Select(c.Root(), a.xpath) // the operation itself reports a wrong XPath
	if i := slices.IndexFunc(found, func(e *cib.Element) bool { return !inside[e] }); i >= 0 {
		return exit.Errorf(exit.Usage, "the XPath matches a <%s> element outside the section %s, so nothing was done; "+
			"narrow the XPath, or omit --scope", found[i].Name(), a.scope)
	}
	return nil
}

// write commits an operation. Operations are stored in the Raft log, so their meaning must never change between
// releases. Checks and special cases are therefore handled here, in the client, before the operation is sent.
func write(ctx context.Context, src *source.Source, op cib.Op) (output string, err error) {
	if op.Kind == cib.OpModify && op.XPath == "" && slices.Contains(cib.Sections(), op.Data.Name()) {
		op.AllowCreate = true // a missing section counts as empty, so it can be modified
	}
	replacesWithoutID := op.Kind == cib.OpReplace && op.Data.ID() == ""
	if op.Kind == cib.OpModify || replacesWithoutID {
		c, err := src.Read(ctx)
		if err != nil {
			return "", err
		}
		if err := op.CheckTargets(c.Root()); err != nil {
			return "", err
		}
	}
	if op.Refers() { // the XML has an element with an id-ref instead of an id, which needs special matching
		_, _, err = src.Update(ctx, source.Change{Client: "cibadmin"}, op.WithReferences)
		return "", err
	}
	_, output, err = src.Write(ctx, source.Change{Ops: []cib.Op{op}, Client: "cibadmin"})
	return output, err
}

// printUpgradeNotes prints what an upgrade dropped and, with -V, what it changed.
func printUpgradeNotes(r *cmdline.Call, notes cib.Notes) {
	for _, n := range notes.Lost {
		fmt.Fprintf(r.Err, "%s: not kept: %s\n", r.Tool, n)
	}
	for _, n := range notes.Changed {
		if r.Verbose > 0 {
			fmt.Fprintf(r.Err, "%s: %s\n", r.Tool, n)
		}
	}
}

// callError formats err with Pacemaker's fixed text, which clients parse, on the first line, and the reason below.
func (a *admin) callError(src *source.Source, request string, err error) error {
	code := exit.Of(err)
	text, known := callTexts[code]
	if !known {
		return err
	}
	if code == exit.Disconnect {
		return cmdline.PlainError(code, textNoCluster+"\n%s", err)
	}
	name := "Call"
	if src.Live() {
		name = "Call cib_" + request
	}
	if why := err.Error(); why != "" {
		return cmdline.PlainError(code, "%s failed: %s\n%s", name, text, why)
	}
	return cmdline.PlainError(code, "%s failed: %s", name, text)
}

func (a *admin) digest(r *cmdline.Call, versioned bool) error {
	if !a.data.given() {
		return cmdline.PlainError(exit.Usage, "provide the XML with -X, -x or -p")
	}
	e, err := a.data.parse(r)
	if err != nil {
		return cmdline.PlainError(exit.Config, "%s cannot be read as XML: %v", a.data.name(), err)
	}
	r.Println(Digest(e, versioned))
	return nil
}

// writerAttrs lists the attributes of <cib> that record who wrote it. The versioned digest omits them.
var writerAttrs = []string{"origin", "cib-last-written", "update-origin", "update-client", "update-user"}

// Digest returns the MD5 sum of the compact XML, by which Pacemaker's tools compare documents. The on-disk form adds a
// leading space and a trailing newline. It is used unless versioned is true and the document has a crm_feature_set.
func Digest(e *cib.Element, versioned bool) string {
	if versioned && e.Get("crm_feature_set") != "" {
		for _, name := range writerAttrs {
			e = e.Without(name)
		}
		sum := md5.Sum(e.AppendCompact(nil))
		return hex.EncodeToString(sum[:])
	}
	sum := md5.Sum(append(e.AppendCompact([]byte{' '}), '\n'))
	return hex.EncodeToString(sum[:])
}
