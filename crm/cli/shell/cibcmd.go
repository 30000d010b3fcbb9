package shell

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

// This file implements "crm cib". A shadow CIB is a private copy in a file, where changes can be tried before a commit.

func (sh *Shell) shadow(name string) source.Place {
	return source.Place{Kind: source.Shadow, Path: source.ShadowPath(sh.IO.Getenv, name), Name: name}
}

// live returns the running cluster, even while the shell uses a shadow CIB. CIB_file and --cib-file override it.
func (sh *Shell) live() *source.Source {
	env := func(name string) string {
		if name == "CIB_shadow" {
			return ""
		}
		return sh.IO.Getenv(name)
	}
	p := source.Locate(env)
	switch {
	case sh.opts.cibFile != "":
		p = source.Place{Kind: source.File, Path: sh.opts.cibFile}
	case sh.opts.socket != "":
		p = source.Place{Kind: source.Live, Path: sh.opts.socket}
	}
	return source.At(p, env)
}

// cibNew creates a shadow CIB, empty or as a copy of the live one, and switches to it.
func cibNew(ctx context.Context, c *Call) error {
	force, empty := c.opts.force, false
	for _, a := range c.Args[1:] {
		switch a {
		case "withstatus": // accepted for crmsh; the status is always copied
		case "force":
			force = true
		case "empty":
			empty = true
		default:
			return exit.Errorf(exit.Usage, "%q is not an option of cib new; use force or empty", a)
		}
	}
	p := c.shadow(c.Args[0])
	if _, err := os.Stat(p.Path); err == nil && !force {
		return exit.Errorf(exit.Exists, "the shadow CIB %q already exists; switch to it with \"cib use\", or add \"force\" to replace it", c.Args[0])
	}
	doc := cib.Empty()
	if !empty {
		var err error
		if doc, err = c.live().Read(ctx); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Dir(p.Path), 0o750); err != nil {
		return source.WithExitCode(err)
	}
	if err := source.WriteFile(p.Path, []byte(doc.String())); err != nil {
		return err
	}
	edit := c.edit // uncommitted changes carry over to the copy
	c.use(p)
	if !empty {
		c.edit = edit
	}
	c.Info("%s shadow CIB created", c.Args[0])
	return nil
}

func (c *Call) requireNoPendingChanges() error {
	if c.edit != nil && c.edit.changed() {
		return exit.Errorf(exit.Unsafe, "there are uncommitted changes; before you switch to another CIB, commit them or discard them with \"refresh\"")
	}
	return nil
}

// cibUse switches to a shadow CIB, or back to the live one.
func cibUse(ctx context.Context, c *Call) error {
	if err := c.requireNoPendingChanges(); err != nil {
		return err
	}
	if len(c.Args) == 0 || c.Args[0] == "live" {
		c.use(c.live().Place())
		return nil
	}
	p, err := c.shadowNamed()
	if err != nil {
		return err
	}
	c.use(p)
	return nil
}

// shadowNamed returns the shadow CIB that the first argument names, or else the one in use.
func (c *Call) shadowNamed() (source.Place, error) {
	p := c.Source.Place()
	if len(c.Args) > 0 {
		p = c.shadow(c.Args[0])
	}
	if p.Kind != source.Shadow {
		return p, exit.Errorf(exit.Usage, "specify a shadow CIB; crm cib list shows the existing ones")
	}
	if _, err := os.Stat(p.Path); err != nil {
		return p, exit.Errorf(exit.NoSuch, "there is no shadow CIB %q; crm cib list shows the existing ones", p.Name)
	}
	return p, nil
}

// cibReset makes a shadow CIB a copy of the live one again.
func cibReset(ctx context.Context, c *Call) error {
	p, err := c.shadowNamed()
	if err != nil {
		return err
	}
	doc, err := c.live().Read(ctx)
	if err != nil {
		return err
	}
	if err := c.requireNoPendingChanges(); err != nil {
		return err
	}
	c.edit = nil
	return source.WriteFile(p.Path, []byte(doc.String()))
}

// cibCommit makes a shadow CIB's configuration the live one.
func cibCommit(ctx context.Context, c *Call) error {
	force := len(c.Args) == 2
	if force && c.Args[1] != "force" {
		c.warnIgnored(c.Args[1])
		force = false
	}
	p, err := c.shadowNamed()
	if err != nil {
		return err
	}
	doc, err := source.At(p, c.IO.Getenv).Read(ctx)
	if err != nil {
		return err
	}
	after, err := c.store(ctx, c.live(), proposal{
		Change: source.Change{Client: "crm cib commit", Comment: "shadow " + p.Name},
		edit: func(root *cib.Element) (*cib.Element, error) {
			return withConfiguration(root, doc.Configuration()), nil
		},
		mayBeOld:  true,
		overrides: overrides{force: force || c.opts.force, imported: true},
	})
	if after != nil && !c.opts.dryRun {
		c.Info("committed '%s' shadow CIB to the cluster", p.Name)
	}
	return err
}

func cibDelete(ctx context.Context, c *Call) error {
	p, err := c.shadowNamed()
	if err != nil {
		return err
	}
	if p == c.Source.Place() && len(c.Args) > 0 {
		return exit.Errorf(exit.Unsafe, "the shadow CIB %q is in use; first switch to another CIB with \"cib use\"", p.Name)
	}
	if err := os.Remove(p.Path); err != nil {
		return source.WithExitCode(err)
	}
	c.Info("%s shadow CIB deleted", p.Name)
	return nil
}

// cibDiff returns the differences between the live configuration and that of a shadow CIB.
func cibDiff(ctx context.Context, c *Call) ([]difference, error) {
	p, err := c.shadowNamed()
	if err != nil {
		return nil, err
	}
	shadow, err := source.At(p, c.IO.Getenv).Read(ctx)
	if err != nil {
		return nil, err
	}
	live, err := c.live().Read(ctx)
	if err != nil {
		return nil, err
	}
	return c.differences(ctx, clitext.NewDraft(live.Configuration()), clitext.NewDraft(shadow.Configuration()))
}

func cibList(ctx context.Context, c *Call) (names []string, err error) {
	entries, err := os.ReadDir(source.ShadowDir(c.IO.Getenv))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, source.WithExitCode(err)
	}
	for _, e := range entries {
		if name, ok := strings.CutPrefix(e.Name(), "shadow."); ok {
			names = append(names, name)
		}
	}
	return names, nil
}

// cibImport creates a shadow CIB from a file, which may be compressed, and switches to it.
func cibImport(ctx context.Context, c *Call) error {
	if err := c.requireNoPendingChanges(); err != nil {
		return err
	}
	doc, err := source.ReadFile(c.Args[0])
	if err != nil {
		return err
	}
	if _, err := cib.ParseCIB(doc); err != nil {
		return exit.With(exit.DataErr, WithInputName(c.Args[0], err))
	}
	name := strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(filepath.Base(c.Args[0]), ".bz2"), ".gz"), ".xml")
	if len(c.Args) > 1 {
		name = c.Args[1]
	}
	p := c.shadow(name)
	isNamedByUser := len(c.Args) > 1
	if old, err := os.ReadFile(p.Path); err == nil && !bytes.Equal(old, doc) && !isNamedByUser && !c.Force() {
		return exit.Errorf(exit.Exists, "nothing was imported: the shadow CIB %q already exists, with other contents; "+
			"add a name after the file: a new one, or %[1]s to replace that shadow", name)
	}
	if err := os.MkdirAll(filepath.Dir(p.Path), 0o750); err != nil {
		return source.WithExitCode(err)
	}
	if err := source.WriteFile(p.Path, doc); err != nil {
		return err
	}
	c.use(p)
	c.Info("%s shadow CIB created from %s", name, c.Args[0])
	return nil
}

// cibStatus prints the status section of the CIB in use.
func cibStatus(ctx context.Context, c *Call) error {
	if len(c.Args) > 0 && c.Args[0] != "show" {
		return exit.Errorf(exit.Usage, "cibstatus only prints the status; %s", stripBackticks(tryFailures))
	}
	if len(c.Args) > 1 {
		c.warnIgnored(c.Args[1])
	}
	base, err := c.Source.ReadLocal(ctx)
	if err != nil {
		return err
	}
	c.IO.Println(cmp.Or(base.Status(), cib.New("status")))
	return nil
}
