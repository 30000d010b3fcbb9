package cibtools

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/admin/pastdata"
	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
)

// shadow holds the options of crm_shadow.
type shadow struct {
	command     string
	name        string // of the shadow the command is about
	force       bool
	batch, all  bool
	schema      string
	environment func(string) string
}

// CrmShadow is the program crm_shadow, which manages shadow CIBs: copies in files, on which changes can be tried.
var CrmShadow = cmdline.Tool{
	Name:     "crm_shadow",
	About:    "try changes on a copy of the configuration",
	Notes:    "\nExamples:\n  crm_shadow --create trial\n  crm_shadow --diff\n  crm_shadow --commit trial --force\n",
	OnCIB:    true,
	TextOnly: true,
	Commands: []cmdline.Command{
		{Name: "which", Short: "w", Help: "print the name of the active shadow", ReadOnly: true},
		{Name: "display", Short: "p", Help: "print the active shadow", ReadOnly: true},
		{Name: "edit", Short: "E", Help: "edit the active shadow with $EDITOR"},
		{Name: "diff", Short: "d", Help: "print the differences between the active shadow and the cluster's configuration", ReadOnly: true},
		{Name: "file", Short: "F", Help: "print the path of the active shadow's file", ReadOnly: true},
		{Name: "create", Short: "c", Help: "create a `shadow` copy of the cluster's configuration"},
		{Name: "create-empty", Short: "e", Help: "create an empty `shadow`", Takes: "validate-with"},
		{Name: "commit", Short: "C", Help: "replace the cluster's configuration with the `shadow`", Takes: "all"},
		{Name: "delete", Short: "D", Help: "delete the `shadow`"},
		{Name: "reset", Short: "r", Help: "recreate the `shadow` from the cluster's configuration"},
		{Name: "switch", Short: "s", Help: "switch to the `shadow`"},
	},
	OneCommand:    true,
	GlobalOptions: "force batch",
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		var s shadow
		fs.BoolVarP(&s.force, "force", "f", false, "allow potentially dangerous operations")
		fs.BoolVarP(&s.batch, "batch", "b", false, "do not start a shell")
		fs.BoolVarP(&s.all, "all", "a", false, "with --commit: commit the status section too")
		fs.StringVarP(&s.schema, "validate-with", "v", "", "schema of an empty shadow")
		return func(r *cmdline.Call, _ []string) error {
			s.command, s.name, s.environment = r.Command, r.Value, r.Getenv
			return s.run(r)
		}
	},
}.Run

func (s *shadow) run(r *cmdline.Call) error {
	switch s.command {
	case "":
		return exit.Errorf(exit.Usage, "specify a command, such as --create NAME; --help lists the commands")
	case "which", "display", "edit", "diff", "file":
		if s.name = s.environment("CIB_shadow"); s.name == "" {
			return cmdline.PlainError(exit.NoSuch, "no shadow is in use: CIB_shadow is not set")
		}
		return s.query(r)
	}
	if s.name == "" || strings.ContainsAny(s.name, "/\x00") {
		return exit.Errorf(exit.Usage, "%q is not a valid shadow name: the name is used in a file name, so it must not contain a slash", s.name)
	}
	return s.change(r)
}

func (s *shadow) path() string { return source.ShadowPath(s.environment, s.name) }

// cluster returns the CIB that the shadow is a copy of: the one that the environment names, ignoring CIB_shadow.
func (s *shadow) cluster() *source.Source {
	return source.Open(func(name string) string {
		if name == "CIB_shadow" {
			return ""
		}
		return s.environment(name)
	})
}

func (s *shadow) read() (*cib.CIB, error) {
	doc, err := source.ReadFile(s.path())
	if err != nil {
		return nil, cmdline.PlainError(exit.NoSuch, "shadow %s cannot be read: %v", s.name, err)
	}
	return cib.ParseCIB(doc)
}

func (s *shadow) query(r *cmdline.Call) error {
	switch s.command {
	case "which":
		r.Println(s.name)
	case "file":
		r.Println(s.path())
	case "display":
		c, err := s.read()
		if err != nil {
			return err
		}
		printXML(r.Out, c.Root())
	case "edit":
		return s.edit(r)
	case "diff":
		return s.diff(r)
	}
	return nil
}

func (s *shadow) edit(r *cmdline.Call) error {
	editor := s.environment("EDITOR")
	if editor == "" {
		return exit.Errorf(exit.NotConfigured, "the environment variable EDITOR is not set: set it to the editor you want to use")
	}
	if _, err := s.read(); err != nil {
		return err
	}
	if err := s.child(r, append(strings.Fields(editor), s.path())...).Run(); err != nil {
		return exit.Errorf(exit.OSErr, "cannot edit %s: %w", s.path(), err)
	}
	_, err := s.read()
	return err
}

// child prepares a child process with this tool's streams, and with CIB_shadow set.
func (s *shadow) child(r *cmdline.Call, argv ...string) *exec.Cmd {
	c := exec.CommandContext(r.Ctx, argv[0], argv[1:]...)
	c.Stdin, c.Stdout, c.Stderr = r.In, r.Out, r.Err
	c.Env = append(os.Environ(), "CIB_shadow="+s.name)
	return c
}

// diff prints the difference for people: -- deleted, ++ new, + changed, +~ moved.
func (s *shadow) diff(r *cmdline.Call) error {
	shadowCIB, err := s.read()
	if err != nil {
		return err
	}
	clusterCIB, err := s.cluster().Read(r.Ctx)
	if err != nil {
		return clusterError(err)
	}
	p := cib.Diff(clusterCIB.Root(), shadowCIB.Root())
	if p.Empty() {
		return nil
	}
	r.Printf("Diff: --- %s 2\nDiff: +++ %s (null)\n", clusterCIB.Version(), shadowCIB.Version())
	for _, c := range p.Changes {
		printChange(r, c)
	}
	return cmdline.ExitSilently(exit.Error)
}

func printChange(r *cmdline.Call, c cib.Change) {
	switch c.Kind {
	case cib.ChangeDelete:
		if c.Position >= 0 {
			r.Printf("-- %s (%d)\n", c.Path, c.Position)
			return
		}
		r.Printf("-- %s\n", c.Path)
	case cib.ChangeMove:
		r.Printf("+~ %s moved to offset %d\n", c.Path, c.Position)
	case cib.ChangeCreate:
		head := "++ " + c.Path + ":  "
		for i, line := range strings.Split(c.Element.String(), "\n") {
			if i > 0 {
				head = "++ " + strings.Repeat(" ", len(head)-len("++ "))
			}
			r.Printf("%s%s\n", head, line)
		}
	case cib.ChangeModify:
		var set []string
		for _, a := range c.Set {
			set = append(set, "@"+a.Name+"="+a.Value)
		}
		if len(set) > 0 {
			r.Printf("+  %s:  %s\n", c.Path, strings.Join(set, ", "))
		}
		if len(c.Unset) > 0 {
			r.Printf("-- %s:  @%s\n", c.Path, strings.Join(c.Unset, ", @"))
		}
	}
}

func clusterError(err error) error {
	if exit.Of(err) == exit.Disconnect {
		return cmdline.PlainError(exit.Disconnect, textNoCluster+"\n%v", err)
	}
	return err
}

func (s *shadow) change(r *cmdline.Call) error {
	_, err := os.Stat(s.path())
	exists := err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return exit.Errorf(exit.OSFile, "cannot access shadow %s: %w", s.name, err)
	}
	switch s.command {
	case "create", "create-empty":
		if exists && !s.force {
			return cmdline.PlainError(exit.CantCreate, "shadow %s already exists: use --force to replace it", s.name)
		}
	case "commit", "delete":
		if !s.force {
			return cmdline.PlainError(exit.Usage, "repeat the command with --force to confirm: --commit overwrites the cluster's configuration, and --delete removes the shadow")
		}
	}
	if !exists && (s.command == "commit" || s.command == "switch" || s.command == "reset") {
		return cmdline.PlainError(exit.NoSuch, "there is no shadow %s", s.name)
	}
	switch s.command {
	case "create-empty":
		return s.createEmpty(r)
	case "create", "reset":
		c, err := s.cluster().Read(r.Ctx)
		if err != nil {
			return clusterError(err)
		}
		return s.put(r, c.Root())
	case "commit":
		return s.commit(r)
	case "delete":
		if err := os.Remove(s.path()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return exit.Errorf(exit.OSErr, "cannot delete shadow %s: %w", s.name, err)
		}
		r.Printf("If your shell is still using this shadow, run:\n  unset CIB_shadow\n")
		return nil
	}
	return s.use(r, "To work on the shadow:")
}

func (s *shadow) createEmpty(r *cmdline.Call) error {
	root := cib.Empty().Root()
	if s.schema != "" {
		root = root.With("validate-with", s.schema)
	}
	if errs := cib.Errors(cib.Validate(root)); len(errs) > 0 {
		return exit.Errorf(exit.Usage, "%s", errs[0].Msg)
	}
	r.Printf("Creating an empty configuration with schema %s\n", root.Get("validate-with"))
	return s.put(r, root)
}

// put writes the shadow's file and, except for --reset, switches to the shadow.
func (s *shadow) put(r *cmdline.Call, root *cib.Element) error {
	if err := os.MkdirAll(filepath.Dir(s.path()), 0o750); err != nil {
		return exit.Errorf(exit.CantCreate, "cannot create the shadow directory: %w", err)
	}
	if err := source.WriteFile(s.path(), root.AppendXML(nil)); err != nil {
		return err
	}
	if s.command == "reset" {
		return nil
	}
	return s.use(r, "Shadow created. To work on it:")
}

// use starts a shell that uses the shadow or, in batch mode, prints the command that selects it.
func (s *shadow) use(r *cmdline.Call, how string) error {
	shell := s.environment("SHELL")
	if s.batch || !r.Terminal || shell == "" {
		r.Printf("%s\n  CIB_shadow=%s ; export CIB_shadow\n", how, s.name)
		return nil
	}
	r.Printf("Type Ctrl-D to leave the shell that uses shadow %s\n", s.name)
	if err := s.child(r, shell).Run(); err != nil {
		var ended *exec.ExitError
		if !errors.As(err, &ended) {
			return exit.Errorf(exit.OSErr, "cannot start %s: %w", shell, err)
		}
	}
	return nil
}

// commit replaces the cluster's configuration with the shadow's. With --all it replaces the whole CIB, including the status.
func (s *shadow) commit(r *cmdline.Call) error {
	c, err := s.read()
	if err != nil {
		return err
	}
	op := cib.Op{Kind: cib.OpReplace, Section: "configuration", Data: c.Configuration()}
	if s.all {
		op = cib.Op{Kind: cib.OpReplace, Data: c.Root()}
	}
	if op.Data == nil {
		return exit.Errorf(exit.Config, "the shadow %s has no configuration", s.name)
	}
	if err := pastdata.RefuseReplacement(r.Ctx, s.cluster(), op, false); err != nil { // every commit has --force, so it says nothing
		return clusterError(err)
	}
	if _, _, err := s.cluster().Write(r.Ctx, source.Change{Ops: []cib.Op{op}, Client: "crm_shadow", Comment: "shadow " + s.name}); err != nil {
		return clusterError(err)
	}
	return nil
}
