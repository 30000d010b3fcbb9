package clustercmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/change"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/config/effective"
	"systole/crm/control/controller"
	"systole/crm/planning/status"
	"systole/crm/service/cluster"
	"systole/crm/service/fencesetup"
	"systole/crm/service/secret"
	"systole/crm/view/display"
)

// This file implements the prompts and the commit of "crm cluster fencing setup". Package fencesetup plans and tests it.

func fencingCommand() *shell.Command {
	return &shell.Command{
		Name: "fencing", Args: "setup " + strings.Join(fencesetup.Names(), "|") + " [[NODE.]NAME=VALUE]…", Min: 2, Max: -1,
		Short: "Set up fencing, test it from each node, and turn it on", Changes: true, Run: clusterFencing, NeedsJob: shell.Always,
		Complete: shell.ByPosition(shell.Words("setup"), shell.Words(fencesetup.Names()...), shell.Words()),
		Flags: func(fs *pflag.FlagSet) {
			fs.BoolP("yes", "y", false, "do not ask for settings or for confirmation")
			PasswordFileFlag(fs)
		},
		Long: "The settings are the fence agent's parameters; NODE.NAME=VALUE applies only to the device that fences that node. " +
			"The command asks for what is missing, shows its plan, stores the password as a secret, and sets DRBD's fencing policy. " +
			"It fences nobody, can be repeated, and undoes its steps if one fails. Run it as root on any one node, while all nodes are online.",
		Example: "crm cluster fencing setup proxmox ip=pve.example.org username=fence@pve\n" +
			"crm cluster fencing setup ipmi a.ip=192.0.2.201 b.ip=192.0.2.202 username=cluster",
	}
}

// PasswordFileFlag declares --password-file, for a command that calls [PasswordFromFile] or [SetUpFencing].
func PasswordFileFlag(fs *pflag.FlagSet) {
	fs.String("password-file", "", "read the fence device's password from `FILE`, - for standard input")
}

func clusterFencing(ctx context.Context, c *shell.Call) error {
	if c.Args[0] != "setup" {
		return c.ExtraArgError(c.Args[0])
	}
	return SetUpFencing(ctx, c, c.Args[1], c.Args[2:])
}

// SetUpFencing runs "crm cluster fencing setup". Other commands may call it too; their --yes and --password-file then apply.
func SetUpFencing(ctx context.Context, c *shell.Call, kindName string, settings []string) error {
	kind, err := fencesetup.Find(kindName)
	if err != nil {
		return err
	}
	client, err := c.Source.Client()
	if err != nil {
		return err
	}
	machines := fencesetup.Client{API: client}
	r := fencesetup.Request{Kind: kind, Args: settings, CIB: c.Source.Read, Machines: machines, Secrets: secret.Admin{API: client}}
	st, err := c.DaemonStatus(ctx)
	if err != nil {
		return err
	}
	r.Voters, r.Auxiliaries = len(st.Voters()), st.Auxiliaries()
	if r.Nodes, err = nodesToFence(st); err != nil {
		return err
	}
	if kind.Name != "witness" { // with a witness, all nodes take part, because each must feed a watchdog
		if r.Nodes, err = nodesNeedingFencing(ctx, c, r.Nodes); err != nil {
			return err
		}
	}
	ctx, end, err := c.BeginOperation(ctx)
	if err != nil {
		return err
	}
	defer end()
	if r.Person, err = newFencingDialogue(ctx, c); err != nil {
		return err
	}
	plan, err := fencesetup.Make(ctx, r)
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	return fencingSetup{c, client, plan}.run(ctx)
}

// nodesToFence returns all nodes except witnesses. It refuses an offline node, which cannot be tested and might be
// fenced at once.
func nodesToFence(st api.Status) (nodes []string, _ error) {
	for _, n := range st.Nodes {
		if !n.Online {
			return nil, exit.Errorf(exit.Unavailable,
				"nothing was changed: %s is offline; start it, or remove it with crm cluster remove", n.Name)
		}
		if !n.Witness {
			nodes = append(nodes, n.Name)
		}
	}
	slices.Sort(nodes)
	return nodes, nil
}

func nodesNeedingFencing(ctx context.Context, c *shell.Call, nodes []string) ([]string, error) {
	doc, err := c.Source.Read(ctx)
	if err != nil {
		return nil, err
	}
	view := effective.Read(doc.Root(), c.Now())
	nodes = slices.DeleteFunc(nodes, func(node string) bool { return !controller.WantsFencing(view.Node(node)) })
	if len(nodes) == 0 {
		return nil, exit.Errorf(exit.Unsatisfied, "nothing was changed: every node has the attribute needs-fencing=false; delete it where the data is")
	}
	return nodes, nil
}

// fencingSetup is one run of the command, once its plan is made.
type fencingSetup struct {
	*shell.Call
	client *api.Client
	plan   *fencesetup.Plan
}

func (s fencingSetup) run(ctx context.Context) error {
	changes, err := s.showPlan(ctx)
	if err != nil || s.DryRun() {
		return err
	}
	if changes {
		if err := s.Confirm(ctx, "Test the fencing and turn it on now (y/n)? "); err != nil {
			return err
		}
	}
	if err := s.plan.Apply(ctx, s.commitPlan); err != nil {
		return err
	}
	if err := s.startDevices(ctx); err != nil {
		s.Warn("%v; run crm health", err)
	}
	switch {
	case !changes:
		s.IO.Println("Fencing is already set up, and has passed the test; nothing changed.")
	case s.plan.Devices == nil:
		s.IO.Println("Fencing is on. To see a watchdog reset its machine, run: crm node fence NODE")
	default:
		s.IO.Println("Fencing is on. To prove that it resets the right machines, run on the standby: crm cluster drill --fence")
	}
	return nil
}

func (s fencingSetup) showPlan(ctx context.Context) (changes bool, _ error) {
	d, err := s.draft(ctx)
	if err != nil {
		return false, err
	}
	if err := s.refuseUnclean(d); err != nil {
		return false, fmt.Errorf("%w\nnothing was changed", err)
	}
	differences, err := d.Differences(ctx)
	s.IO.Printf("%s", differences)
	steps := s.plan.Changes()
	for _, step := range steps {
		s.IO.Printf("To do: %s.\n", step)
	}
	for _, warning := range s.plan.Warnings {
		s.Warn("%s", warning)
	}
	return d.Changed() || steps != nil, err
}

// draft returns the changed configuration, which is not committed yet.
func (s fencingSetup) draft(ctx context.Context) (*shell.Draft, error) {
	d, err := s.NewDraft(ctx)
	if err != nil {
		return nil, err
	}
	root := d.Root()
	for _, name := range slices.Sorted(maps.Keys(s.plan.Options)) {
		if value := s.plan.Options[name]; value != "" {
			root = change.SetProperty(root, name, value, s.Now())
			continue
		}
		withSection, section, attr := change.Options(root, change.OptionSections["crm_config"], name)
		root = change.With(withSection, section, change.DeleteAll(section, attr))
	}
	d.Objects.Replace(root.Child("configuration"))
	return d, s.plan.Define(d.Objects)
}

func (s fencingSetup) refuseUnclean(d *shell.Draft) error {
	for _, n := range status.Unpack(d.Root(), s.Now()).Nodes {
		if n.Unclean {
			return exit.Errorf(exit.Unsafe, "%s would be fenced at once, because %s; crm health says how to repair that", n.Name, n.UncleanReason)
		}
	}
	return nil
}

// fencingCommitTimeout limits the commit. Ctrl-C does not interrupt it, because its outcome must be known.
const fencingCommitTimeout = 2 * time.Minute

func (s fencingSetup) commitPlan(ctx context.Context) error {
	d, err := s.draft(ctx)
	if err != nil {
		return err
	}
	if err := s.refuseUnclean(d); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fencingCommitTimeout)
	defer cancel()
	if err := d.Verify(ctx); err != nil || !d.Changed() {
		return err
	}
	err = d.Write(ctx)
	refusals := []exit.Code{exit.Old, exit.Config, exit.Unsafe}
	if err == nil || slices.Contains(refusals, exit.Of(err)) {
		return err
	}
	return errors.Join(err, fencesetup.ErrUncertain) // after a timeout, for example, the commit may have taken effect
}

// startDevices clears earlier failures of the fence devices, waits for the cluster, and checks that they run.
func (s fencingSetup) startDevices(ctx context.Context) error {
	for _, d := range s.plan.Devices {
		if _, err := s.client.Resource(ctx, api.ResourceRequest{Verb: api.ResourceCleanup, Resource: d.ID}); err != nil {
			return err
		}
	}
	if err := s.Idle(ctx); err != nil {
		return err
	}
	doc, err := s.Source.Read(ctx)
	if err != nil {
		return err
	}
	current := status.Unpack(doc.Root(), s.Now())
	for _, d := range s.plan.Devices {
		if len(change.RunningOn(current, d.ID)) == 0 {
			return fmt.Errorf("%s has passed the test, but is not running", d.ID)
		}
	}
	return nil
}

// fencingDialogue implements [fencesetup.Person] on the terminal. It lives no longer than its command's context.
type fencingDialogue struct {
	*shell.Call
	ctx      context.Context
	yes      bool
	password cluster.Secret // from --password-file
}

func newFencingDialogue(ctx context.Context, c *shell.Call) (fencingDialogue, error) {
	yes, _ := c.Flags.GetBool("yes")
	password, err := PasswordFromFile(c)
	return fencingDialogue{c, ctx, yes, password}, err
}

// PasswordFromFile reads the password from the file of --password-file. It returns nil without that option.
func PasswordFromFile(c *shell.Call) (cluster.Secret, error) {
	file, _ := c.Flags.GetString("password-file")
	if file == "" {
		return nil, nil
	}
	text, err := c.ReadInput(file)
	password := bytes.TrimRight(text, "\r\n")
	if err == nil && (len(password) == 0 || bytes.ContainsAny(password, "\r\n\x00")) {
		return nil, exit.With(exit.DataErr, shell.WithInputName(file, errors.New("expected one line with the password")))
	}
	return password, err
}

func (d fencingDialogue) Print(line string) { d.IO.Println(display.Folded(line)) }

func (d fencingDialogue) Ask(setting, meaning string) string {
	prompt := d.Prompt(d.ctx)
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
	if d.password != nil || !d.OnTerminal() || stored && d.yes {
		return d.password, nil
	}
	if stored {
		login += " (Enter keeps the stored one)"
	}
	return d.PromptPassword(d.ctx, "Password of "+login+": ")
}
