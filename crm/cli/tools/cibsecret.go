package tools

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"golang.org/x/term"
	"systole/crm/admin/change"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/planning/status"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
)

// Cibsecret is the program cibsecret. It stores a resource parameter in the daemon's secret store, and only a reference
// in the CIB.
var Cibsecret = cmdline.Tool{
	Name:      "cibsecret",
	About:     "keep sensitive resource parameters out of the CIB",
	TextOnly:  true,
	TakesArgs: true,
	Notes: `
Commands:
  set RESOURCE PARAMETER [VALUE]   store a secret; without VALUE, prompt for it or read it from standard input
  get RESOURCE PARAMETER           print the value
  check RESOURCE PARAMETER         check that the CIB refers to a secret and that this node has it
  stash RESOURCE PARAMETER         move a value from the CIB into a secret
  unstash RESOURCE PARAMETER       put the value back into the CIB
  delete RESOURCE PARAMETER        delete the secret and the parameter
  sync                             send all secrets to all nodes (this also happens automatically)

Example: give a database its password without leaving it in the shell's history
  cibsecret set db test_passwd < /root/password
`,
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		noCIB := fs.BoolP("no-cib", "C", false, "do not read or write the CIB")
		// An XML report would repeat the command line, and the secret with it.
		format := fs.String("output-as", "text", "ignored; the output is always text")
		to := fs.String("output-to", "-", "must be -, for standard output")
		fs.Bool("text-fancy", false, "ignored")
		cmdline.Hide(fs, "output-as", "output-to", "text-fancy")
		return onCluster(func(p *program, args []string) error {
			if *to != "-" {
				return exit.Errorf(exit.Usage, "--output-to must be -; redirect the output instead")
			}
			if *format != "text" {
				p.Ignore("--output-as, because the output is always text")
			}
			return runSecret(p, args, *noCIB)
		})
	},
}.Run

// secretCall is one command about one secret.
type secretCall struct {
	*program
	key   secret.Key
	noCIB bool // -C: neither read nor write the CIB
	admin secret.Admin
}

func runSecret(p *program, args []string, noCIB bool) error {
	if len(args) == 0 {
		return exit.Errorf(exit.Usage, "specify a command: set, get, check, stash, unstash, delete or sync")
	}
	client, err := p.src.Client()
	if err != nil {
		return err
	}
	c := &secretCall{program: p, noCIB: noCIB, admin: secret.Admin{API: client}}
	verb, args := args[0], args[1:]
	if verb == "sync" && len(args) == 0 {
		late, err := c.admin.Sync(p.Ctx)
		return c.warnIfLate(late, err)
	}
	run, known := map[string]func([]string) error{
		"set": c.set, "get": c.get, "check": c.check, "stash": c.stash, "unstash": c.unstash, "delete": c.delete,
	}[verb]
	if !known {
		return exit.Errorf(exit.Usage, "%q is not a command: use set, get, check, stash, unstash, delete or sync", verb)
	}
	if len(args) < 2 || (len(args) > 2 && verb != "set") || len(args) > 3 {
		return exit.Errorf(exit.Usage, "usage: %s RESOURCE PARAMETER", verb)
	}
	if noCIB && (verb == "stash" || verb == "unstash") {
		return exit.Errorf(exit.Usage, "%s moves a value between the CIB and the secret store, so it cannot be used with -C", verb)
	}
	c.key = secret.Key{Resource: args[0], Parameter: args[1]}
	if err := c.key.Check(); err != nil {
		return exit.With(exit.Usage, err)
	}
	return run(args[2:])
}

// warnIfLate returns err if it is not nil. Otherwise it warns about the nodes that have not received the changed secret yet.
func (c *secretCall) warnIfLate(s secret.Spread, err error) error {
	if err != nil {
		return source.WithExitCode(err)
	}
	if len(s.Late) > 0 {
		c.IO.Errorf("%s", s)
	}
	return nil
}

// inCIB returns the configured values of the parameter. There are several if rules choose among them.
func (c *secretCall) inCIB() ([]string, error) {
	doc, err := c.src.Read(c.Ctx)
	if err != nil {
		return nil, err
	}
	return c.values(doc.Root())
}

func (c *secretCall) values(root *cib.Element) ([]string, error) {
	v := effective.Read(root, c.now)
	r, ok := v.Resource(c.key.Resource)
	if !ok {
		return nil, c.noResource()
	}
	return v.PossibleParams(r)[c.key.Parameter], nil
}

// ownPairs returns the parameter's nvpairs in the resource itself, and not in a template, group or shared set.
func (c *secretCall) ownPairs(e *cib.Element) []change.Found {
	return slices.DeleteFunc(change.Find(e, c.attr()), func(f change.Found) bool { return f.Pair.Get("id-ref") != "" })
}

func (c *secretCall) attr() change.Attr {
	return change.ResourceAttr("instance_attributes", status.BaseName(c.key.Resource), c.key.Parameter)
}

func (c *secretCall) noResource() error {
	return exit.Errorf(exit.NoSuch, "Resource '%s' not found", c.key.Resource)
}

// replace changes the parameter's value from into to in the resource's own attribute sets; an empty to deletes it. If an
// inherited value would still win, it adds a value that overrides it. It fails if from would remain in effect.
func (c *secretCall) replace(from, to string) error {
	_, _, err := c.src.Update(c.Ctx, source.Change{Client: "cibsecret"}, func(root *cib.Element) (*cib.Element, error) {
		e, _ := change.Resource(root, c.key.Resource)
		if e == nil {
			return nil, c.noResource()
		}
		changed := e
		for _, f := range c.ownPairs(e) {
			switch at := (change.Attr{Tag: f.Set.Name(), Set: f.Set.ID(), ID: f.Pair.ID(), Name: f.Name}); {
			case f.Value != from: // some other value, which stays
			case to == "":
				changed, _, _ = change.Delete(changed, at)
			default:
				changed, _, _ = change.Set(changed, at, to)
			}
		}
		root = change.With(root, e, changed)
		switch remaining, err := c.values(root); {
		case err != nil:
			return nil, err
		case to != "" && !slices.Contains(remaining, to):
			root = change.Put(root, changed, c.attr(), to, nil, c.now)
		}
		if remaining, _ := c.values(root); from != to && slices.Contains(remaining, from) {
			return nil, exit.Errorf(exit.Unsafe, "parameter %q of %s is also inherited from a template, a group or an id-ref: remove the inherited value first", c.key.Parameter, c.key.Resource)
		}
		return root, nil
	})
	return err
}

// store saves the secret, and then replaces old in the CIB with the reference, so that the reference never dangles.
func (c *secretCall) store(old string, value []byte) error {
	if err := c.warnIfLate(c.admin.Set(c.Ctx, secret.Change{Key: c.key, Value: value})); err != nil || c.noCIB {
		return err
	}
	return c.replace(old, secret.Reference)
}

// canSkipCIB reports whether set can replace the secret without touching the CIB. That is needed in a two-node cluster that waits
// for a lost peer, where only the local copy of the CIB may be readable. That copy must already refer to the secret.
func (c *secretCall) canSkipCIB() bool {
	if !c.src.PairWaits(c.Ctx) {
		return false
	}
	doc, err := c.src.ReadLocal(c.Ctx)
	if err != nil {
		return false
	}
	values, _ := c.values(doc.Root())
	return slices.Contains(values, secret.Reference)
}

func (c *secretCall) set(args []string) error {
	c.noCIB = c.noCIB || c.canSkipCIB()
	if !c.noCIB {
		doc, err := c.src.Read(c.Ctx)
		if err != nil {
			return err
		}
		values, err := c.values(doc.Root())
		if err != nil {
			return fmt.Errorf("%w; to store the secret before you configure the resource, add -C", err)
		}
		e, _ := change.Resource(doc.Root(), c.key.Resource)
		if len(c.ownPairs(e)) > 0 && !slices.Contains(values, secret.Reference) {
			return exit.Errorf(exit.Exists, "the CIB already has a value for parameter %s of resource %s: use \"cibsecret stash\" to turn that value into a secret, or delete the value from the CIB first", c.key.Parameter, c.key.Resource)
		}
	}
	value, err := c.value(args)
	if err != nil {
		return err
	}
	return c.store(secret.Reference, value)
}

const maxSecretSize = 64 << 10

// value returns the secret from the argument, from a prompt without echo, or from standard input.
func (c *secretCall) value(args []string) (cluster.Secret, error) {
	if len(args) == 1 && args[0] != "-" {
		return []byte(args[0]), nil
	}
	return c.readSecret(c.key.Parameter + " of " + c.key.Resource)
}

// readSecret prompts for a value without showing it, or reads all of standard input.
func (p *program) readSecret(name string) (cluster.Secret, error) {
	var b []byte
	var err error
	if f, ok := p.In.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprintf(p.Err, "Value of %s: ", name)
		b, err = cli.ReadPassword(p.Ctx, f)
		fmt.Fprintln(p.Err)
	} else {
		b, err = io.ReadAll(io.LimitReader(p.In, maxSecretSize+1))
		b = bytes.TrimSuffix(bytes.TrimSuffix(b, []byte("\n")), []byte("\r"))
	}
	if len(bytes.TrimSpace(b)) < len(b) {
		fmt.Fprintf(p.Err, "Warning: the value of %s begins or ends with a space or a blank line, which counts as part of it\n", name)
	}
	if err == nil && len(b) == 0 {
		err = exit.Errorf(exit.Usage, "no value was given")
	}
	return b, err
}

func (c *secretCall) get([]string) error {
	v, err := c.admin.Get(c.Ctx, c.key)
	if err != nil {
		return source.WithExitCode(err)
	}
	c.Println(string(v.Value))
	return nil
}

func (c *secretCall) check([]string) error {
	if _, err := c.admin.Get(c.Ctx, c.key); err != nil {
		return source.WithExitCode(err)
	}
	if c.noCIB {
		return nil
	}
	values, err := c.inCIB()
	if err == nil && !slices.Contains(values, secret.Reference) {
		err = exit.Errorf(exit.Config, "the CIB does not refer to the secret: set parameter %q of %s to %s", c.key.Parameter, c.key.Resource, secret.Reference)
	}
	return err
}

func (c *secretCall) stash([]string) error {
	values, err := c.inCIB()
	switch {
	case err != nil:
		return err
	case len(values) == 0:
		return exit.Errorf(exit.NoSuch, "the CIB has no parameter %q for %s", c.key.Parameter, c.key.Resource)
	case slices.Contains(values, secret.Reference):
		return exit.Errorf(exit.Exists, "parameter %q of %s is already a secret", c.key.Parameter, c.key.Resource)
	case len(values) > 1:
		return exit.Errorf(exit.Config, "rules define %d different values for %s of %s, but a secret can have only one value: remove all but one of the values first", len(values), c.key.Parameter, c.key.Resource)
	}
	if err := c.store(values[0], []byte(values[0])); err != nil {
		return err
	}
	c.IO.Errorf("the plain-text value remains in the configuration history, and in any template, group or shared set from which it was inherited; if other users can read any of these, set a new value for the secret")
	return nil
}

func (c *secretCall) unstash([]string) error {
	v, err := c.admin.Get(c.Ctx, c.key)
	if err != nil {
		return source.WithExitCode(err)
	}
	if err := c.replace(secret.Reference, string(v.Value)); err != nil {
		return err
	}
	return c.warnIfLate(c.admin.Set(c.Ctx, secret.Change{Key: c.key, Delete: true}))
}

// delete removes the reference before the secret, so that the reference never dangles.
func (c *secretCall) delete([]string) error {
	if !c.noCIB {
		values, err := c.inCIB()
		if slices.Contains(values, secret.Reference) {
			err = c.replace(secret.Reference, "")
		}
		if err != nil && exit.Of(err) != exit.NoSuch {
			return err
		}
	}
	return c.warnIfLate(c.admin.Set(c.Ctx, secret.Change{Key: c.key, Delete: true}))
}

// SecretArgs moves the verb to the front, because "crm resource secret" also accepts it after the resource.
func SecretArgs(args []string) []string {
	const verbs = " set get check stash unstash delete "
	if len(args) > 1 && strings.Contains(verbs, " "+args[1]+" ") && !strings.Contains(verbs, " "+args[0]+" ") {
		return append([]string{args[1], args[0]}, args[2:]...)
	}
	return args
}
