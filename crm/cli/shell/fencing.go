package shell

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/change"
	"systole/crm/cli/source"
	"systole/crm/control/controller"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/service/cluster"
	"systole/crm/service/fencesetup"
	"systole/crm/service/secret"
	"systole/crm/status"
	"systole/crm/view/display"
)

// This file has "crm cluster fencing setup": its questions, and its commit. crm/service/fencesetup does the rest.

func fencingCommand() *command {
	return &command{
		name: "fencing", args: "setup " + strings.Join(fencesetup.Names(), "|") + " [[NODE.]NAME=VALUE]…", min: 2, max: -1,
		short: "Set up fencing, test it from each node, and turn it on", changes: true, run: clusterFencing,
		complete: inTurn(words("setup"), words(fencesetup.Names()...), words()),
		flags: func(fs *pflag.FlagSet) {
			fs.BoolP("yes", "y", false, "do not ask for settings or for confirmation")
			passwordFileFlag(fs)
		},
		long: "The settings are the fence agent's parameters; NODE.NAME=VALUE applies only to the device that fences that node. " +
			"The command asks for what is missing, shows its plan, stores the password as a secret, and sets DRBD's fencing policy. " +
			"It fences nobody, can be repeated, and undoes its steps if one fails. Run it as root on any one node, while all nodes are online.",
		example: "crm cluster fencing setup proxmox ip=pve.example.org username=fence@pve\n" +
			"crm cluster fencing setup ipmi a.ip=192.0.2.201 b.ip=192.0.2.202 username=cluster",
	}
}

func passwordFileFlag(fs *pflag.FlagSet) {
	fs.String("password-file", "", "read the fence device's password from `FILE`, - for standard input")
}

func clusterFencing(ctx context.Context, c *call) error {
	if c.args[0] != "setup" {
		return c.stray(c.args[0])
	}
	return c.setUpFencing(ctx, c.args[1], c.args[2:])
}

func (c *call) setUpFencing(ctx context.Context, kindName string, settings []string) error {
	kind, err := fencesetup.Find(kindName)
	if err != nil {
		return err
	}
	client, err := c.src.Client()
	if err != nil {
		return err
	}
	machines := fencesetup.Client{API: client}
	r := fencesetup.Request{Kind: kind, Args: settings, CIB: c.src.Read, Machines: machines, Secrets: secret.Admin{API: client}}
	if r.Person, err = c.fencingDialogue(ctx); err != nil {
		return err
	}
	if r.Nodes, r.Voters, err = c.nodesToFence(ctx); err != nil {
		return err
	}
	if kind.Name != "witness" { // every node must then feed a watchdog
		if r.Nodes, err = c.wantingFencing(ctx, r.Nodes); err != nil {
			return err
		}
	}
	release, err := machines.Lock(ctx, r.Nodes, func() { c.info("waiting for another fencing setup to finish") })
	if err != nil {
		return source.Coded(err)
	}
	defer release()
	plan, err := fencesetup.Make(ctx, r)
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	return fencingSetup{c, client, plan}.carryOut(ctx)
}

// nodesToFence refuses a cluster with an offline node, which could not be tested and might be fenced at once.
func (c *call) nodesToFence(ctx context.Context) (nodes []string, voters int, _ error) {
	st, err := c.daemonStatus(ctx)
	if err != nil {
		return nil, 0, err
	}
	for _, n := range st.Nodes {
		if !n.Online {
			return nil, 0, exit.Errorf(exit.Unavailable, "nothing was changed: %s is offline; start it, or remove it with crm cluster remove", n.Name)
		}
		if n.Voter {
			voters++
		}
		if !n.Witness {
			nodes = append(nodes, n.Name)
		}
	}
	slices.Sort(nodes)
	return nodes, voters, nil
}

func (c *call) wantingFencing(ctx context.Context, nodes []string) ([]string, error) {
	doc, err := c.src.Read(ctx)
	if err != nil {
		return nil, err
	}
	view := effective.Read(doc.Root(), c.now())
	nodes = slices.DeleteFunc(nodes, func(node string) bool { return !controller.WantsFencing(view.Node(node)) })
	if len(nodes) == 0 {
		return nil, exit.Errorf(exit.Unsatisfied, "nothing was changed: every node has the attribute needs-fencing=false; delete it where the data is")
	}
	return nodes, nil
}

// fencingSetup is a run of the command that has its plan.
type fencingSetup struct {
	*call
	client *api.Client
	plan   *fencesetup.Plan
}

func (s fencingSetup) carryOut(ctx context.Context) error {
	changes, err := s.showPlan(ctx)
	if err != nil || s.set.dryRun {
		return err
	}
	if changes {
		if err := s.agreed(ctx, "Test the fencing and turn it on now (y/n)? "); err != nil {
			return err
		}
	}
	if err := s.plan.Apply(ctx, s.commitPlan); err != nil {
		return err
	}
	if err := s.startDevices(ctx); err != nil {
		s.warn("%v; run crm health", err)
	}
	switch {
	case !changes:
		s.io.Println("Fencing is already set up, and has passed the test; nothing changed.")
	case s.plan.Devices == nil:
		s.io.Println("Fencing is on. To see a watchdog reset its machine, run: crm node fence NODE")
	default:
		s.io.Println("Fencing is on. To prove that it resets the right machines, run on the standby: crm cluster drill --fence")
	}
	return nil
}

func (s fencingSetup) showPlan(ctx context.Context) (changes bool, _ error) {
	sh, err := s.draft(ctx)
	if err != nil {
		return false, err
	}
	if err := s.refuseUnclean(sh.edit); err != nil {
		return false, fmt.Errorf("%w\nnothing was changed", err)
	}
	differences, err := sh.differences(ctx, sh.edit.from, sh.edit.draft)
	if err == nil && differences != nil {
		err = tellDifferences(s.call, differences)
	}
	steps := s.plan.Changes()
	for _, step := range steps {
		s.io.Printf("To do: %s.\n", step)
	}
	for _, warning := range s.plan.Warnings {
		s.warn("%s", warning)
	}
	return sh.edit.changed() || steps != nil, err
}

// draft returns a shell in which the configuration is changed, but not committed.
func (s fencingSetup) draft(ctx context.Context) (*Shell, error) {
	sh := s.subshell()
	e, err := sh.editing(ctx)
	if err != nil {
		return nil, err
	}
	root := e.root()
	for _, name := range slices.Sorted(maps.Keys(s.plan.Options)) {
		if value := s.plan.Options[name]; value != "" {
			root = change.SetProperty(root, name, value, s.now())
			continue
		}
		whole, section, attr := change.Options(root, change.OptionSections["crm_config"], name)
		root = change.With(whole, section, change.DeleteAll(section, attr))
	}
	e.draft.Replace(root.Child("configuration"))
	return sh, s.plan.Define(e.draft)
}

func (s fencingSetup) refuseUnclean(e *editing) error {
	for _, n := range status.Unpack(e.root(), s.now()).Nodes {
		if n.Unclean {
			return exit.Errorf(exit.Unsafe, "%s would be fenced at once, because %s; crm health says how to repair that", n.Name, n.UncleanReason)
		}
	}
	return nil
}

// fencingCommitWithin bounds a commit that Ctrl-C does not end, because its outcome must be known.
const fencingCommitWithin = 2 * time.Minute

func (s fencingSetup) commitPlan(ctx context.Context) error {
	sh, err := s.draft(ctx)
	if err != nil {
		return err
	}
	if err := s.refuseUnclean(sh.edit); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fencingCommitWithin)
	defer cancel()
	if err := sh.verified(ctx, sh.edit); err != nil || !sh.edit.changed() {
		return err
	}
	_, err = sh.write(ctx, sh.edit, false)
	refusals := []exit.Code{exit.Old, exit.Config, exit.Unsafe}
	if err == nil || slices.Contains(refusals, exit.Of(err)) {
		return err
	}
	return errors.Join(err, fencesetup.ErrUncertain)
}

// startDevices also clears what earlier settings have made fail.
func (s fencingSetup) startDevices(ctx context.Context) error {
	for _, d := range s.plan.Devices {
		if _, err := s.client.Resource(ctx, api.ResourceRequest{Verb: api.ResourceCleanup, Resource: d.ID}); err != nil {
			return err
		}
	}
	if err := idle(ctx, s.src); err != nil {
		return err
	}
	doc, err := s.src.Read(ctx)
	if err != nil {
		return err
	}
	now := status.Unpack(doc.Root(), s.now())
	for _, d := range s.plan.Devices {
		if len(change.RunningOn(now, d.ID)) == 0 {
			return fmt.Errorf("%s has passed the test, but is not running", d.ID)
		}
	}
	return nil
}

// fencingDialogue is a [fencesetup.Person]. It lives no longer than its command's context.
type fencingDialogue struct {
	*call
	ctx      context.Context
	yes      bool
	password cluster.Secret // from --password-file
}

func (c *call) fencingDialogue(ctx context.Context) (fencingDialogue, error) {
	yes, _ := c.flags.GetBool("yes")
	password, err := c.passwordFromFile()
	return fencingDialogue{c, ctx, yes, password}, err
}

// passwordFromFile returns nil without --password-file.
func (c *call) passwordFromFile() (cluster.Secret, error) {
	file, _ := c.flags.GetString("password-file")
	if file == "" {
		return nil, nil
	}
	text, err := readInput(c, file)
	password := bytes.TrimRight(text, "\r\n")
	if err == nil && (len(password) == 0 || bytes.ContainsAny(password, "\r\n\x00")) {
		return nil, exit.With(exit.DataErr, named(file, errors.New("expected one line with the password")))
	}
	return password, err
}

func (d fencingDialogue) Tell(line string) { d.io.Println(display.Folded(line)) }

func (d fencingDialogue) Ask(setting, meaning string) string {
	prompt := d.prompt(d.ctx)
	if d.yes || prompt == nil {
		return ""
	}
	answer, err := prompt(setting + " (" + display.Folded(meaning) + "): ")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(answer)
}

func (d fencingDialogue) Password(login string, stored bool) (cluster.Secret, error) {
	if d.password != nil || !isTerminal(d.io.In) || stored && d.yes {
		return d.password, nil
	}
	if stored {
		login += " (Enter keeps the stored one)"
	}
	fmt.Fprintf(d.io.Err, "Password of %s: ", login)
	defer fmt.Fprintln(d.io.Err)
	return cli.Password(d.ctx, d.io.In.(*os.File))
}
