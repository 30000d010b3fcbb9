package tools

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
	"systole/crm/config/cib"
	"systole/resources"
)

// stonithCall is a parsed call of stonith_admin.
type stonithCall struct {
	timeout, tolerance, delay time.Duration
	agent, tag                string
	params                    map[string]string
	fromEnv                   []string // the names of those params that come from the environment
	device, secret            string
	cleanup, quiet            bool
}

// StonithAdmin is the program stonith_admin, which fences nodes manually, and lists fence devices and the fencing history.
var StonithAdmin = cmdline.Tool{
	Name:          "stonith_admin",
	About:         "fence nodes manually, and show fence devices and fencing history",
	Notes:         "\nExample: confirm that a node is powered off, after checking it yourself\n  stonith_admin --confirm a\n",
	OptionalValue: []string{"-H", "--history"},
	Commands: []cmdline.Command{
		{Name: "reboot", Short: "B", Help: "fence a `node` by rebooting it", Takes: "tolerance delay device option env-option secret-option"},
		{Name: "fence", Short: "F", Help: "fence a `node`", Takes: "tolerance delay device option env-option secret-option"},
		{Name: "unfence", Short: "U", Help: "unfence a `node`", Takes: "tolerance delay"},
		{Name: "confirm", Short: "C", Help: "confirm that a `node` is powered off, after checking it yourself"},
		{
			Name: "history", Short: "H", Help: "show the fencing history, optionally for one `node` only",
			NoOptValue: "*", Takes: "cleanup broadcast", ReadOnly: true, WritesWith: "cleanup",
		},
		{Name: "list", Short: "l", Help: "list the devices that can fence a `node`", ReadOnly: true},
		{Name: "list-registered", Short: "L", Help: "list the devices", ReadOnly: true},
		{Name: "list-installed", Short: "I", Help: "list the fence agents", ReadOnly: true},
		{Name: "list-targets", Short: "s", Help: "list the nodes that a `device` can fence", ReadOnly: true},
		{Name: "metadata", Short: "M", Help: "print an agent's metadata (requires -a)", Takes: "agent", ReadOnly: true},
		{Name: "validate", Short: "K", Help: "ask the agent (-a) to validate the options (-o)", Takes: "agent option env-option", ReadOnly: true},
		{Name: "query", Short: "Q", Help: "check whether a `device` is available", ReadOnly: true},
	},
	GlobalOptions: "timeout tag quiet",
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		a := &stonithCall{}
		fs.StringVarP(&a.agent, "agent", "a", "", "the fence agent")
		options := fs.StringArrayP("option", "o", nil, "pass the option `NAME=VALUE` to the agent; while a pair waits, -B and -F use it instead of the configured value")
		fs.StringArrayVarP(&a.fromEnv, "env-option", "e", nil, "pass an option to the agent, taking its value from the environment variable OCF_RESKEY_`NAME`")
		fs.StringVar(&a.secret, "secret-option", "", "like -o, but prompt for the value of `NAME`, or read it from standard input")
		fs.StringVar(&a.device, "device", "", "the `device` that the options are for, if several can fence the node")
		timeout := fs.StringP("timeout", "t", "", "timeout of the operation")
		tolerance := fs.String("tolerance", "", "succeed without fencing if the node was fenced less than this long ago")
		delay := fs.StringP("delay", "y", "", "time to wait before fencing")
		fs.BoolVarP(&a.cleanup, "cleanup", "c", false, "with -H, clear the fencing history")
		fs.BoolP("broadcast", "b", false, "accepted with -H, but ignored, because all nodes have the same history")
		fs.BoolVarP(&a.quiet, "quiet", "q", false, "omit the entry count from lists; with -H, print only the time of the last fencing")
		fs.StringVarP(&a.tag, "tag", "T", "", "name of the requester, recorded in the history")
		return onCluster(func(p *program, _ []string) error {
			for _, name := range a.fromEnv {
				value := p.Getenv("OCF_RESKEY_" + name)
				if value == "" {
					return exit.Errorf(exit.Usage, "--env-option %s: the variable OCF_RESKEY_%[1]s is not set", name)
				}
				*options = append(*options, name+"="+value)
			}
			var timeoutErr, toleranceErr, delayErr, paramsErr error
			a.timeout, timeoutErr = parseDuration(*timeout)
			a.tolerance, toleranceErr = parseDuration(*tolerance)
			a.delay, delayErr = parseDuration(*delay)
			a.params, paramsErr = parseAssignments(*options)
			if err := cmp.Or(timeoutErr, toleranceErr, delayErr, paramsErr); err != nil {
				return err
			}
			return a.run(p, p.Command, strings.TrimSpace(p.Value))
		})
	},
}.Run

// fenceActions are the commands that fence, with their actions.
var fenceActions = map[string]string{"reboot": "reboot", "fence": "off", "unfence": "on"}

func (a *stonithCall) run(p *program, command, param string) error {
	if fenceActions[command] == "" { // for a fencing, the daemon enforces the timeout, so that it can report the cause
		cancel := p.setTimeout(a.timeout)
		defer cancel()
	}
	if a.agent == "" && (command == "metadata" || command == "validate") {
		return exit.Errorf(exit.Usage, "specify the fence agent with --agent")
	}
	switch command {
	case "":
		return exit.Errorf(exit.Usage, "specify a command; stonith_admin --help lists the commands")
	case "list-installed":
		list, err := p.Agents(p.src.Live()).List(p.Ctx, "stonith", "")
		if err != nil {
			return err
		}
		return a.printDevices(p, list)
	case "metadata":
		doc, err := p.Agents(p.src.Live()).Document(p.Ctx, resources.AgentID{Class: resources.ClassStonith, Type: a.agent})
		if err != nil {
			return err
		}
		p.metadata(string(doc))
		return nil
	case "validate":
		return a.validate(p)
	}
	client, err := p.src.Client()
	if err != nil {
		return exit.Errorf(exit.Of(err), textNoFencer, err)
	}
	switch command {
	case "reboot", "fence", "unfence":
		return a.fence(p, client, fenceActions[command], param)
	case "confirm":
		return a.confirm(p, client, param)
	case "history":
		return a.history(p, client, param)
	case "list-targets":
		return a.targets(p, client, param)
	}
	return a.devices(p, client, command, param)
}

// devices implements --list-registered (all devices), --list (those that can fence a node) and --query (one device).
func (a *stonithCall) devices(p *program, client *api.Client, command, param string) error {
	target := ""
	if command == "list" {
		target = param
	}
	list, err := client.FenceDevices(p.Ctx, target)
	if err != nil {
		return source.WithExitCode(err)
	}
	var names []string
	for _, d := range list {
		if command != "query" || d.Name == param {
			names = append(names, d.Name)
		}
	}
	if command == "query" && len(names) == 0 {
		return exit.Errorf(exit.NoSuch, "there is no fence device %s", param)
	}
	return a.printDevices(p, names)
}

func (a *stonithCall) printDevices(p *program, list []string) error {
	for _, n := range list {
		p.printValue("item", n)
	}
	switch {
	case a.quiet:
	case len(list) == 0:
		p.Println("No fence devices found")
	case len(list) == 1:
		p.Println("1 fence device found")
	default:
		p.Printf("%d fence devices found\n", len(list))
	}
	return nil
}

func (a *stonithCall) targets(p *program, client *api.Client, device string) error {
	list, err := client.FenceDevices(p.Ctx, "")
	if err != nil {
		return source.WithExitCode(err)
	}
	for _, d := range list {
		if d.Name == device {
			for _, t := range d.Targets {
				p.printValue("item", t)
			}
			return nil
		}
	}
	return exit.Errorf(exit.NoSuch, "there is no fence device %s", device)
}

func (a *stonithCall) history(p *program, client *api.Client, target string) error {
	if target == "*" {
		target = ""
	}
	if a.cleanup {
		return source.WithExitCode(client.ForgetFenceHistory(p.Ctx, target))
	}
	events, err := client.FenceHistory(p.Ctx, target)
	if err != nil {
		return source.WithExitCode(err)
	}
	if a.quiet && p.XML == nil {
		var last int64
		for _, e := range events {
			if e.State == "success" {
				last = max(last, e.Completed.Unix())
			}
		}
		if last > 0 {
			p.Println(last)
		}
		return nil
	}
	for _, e := range events {
		if p.XML != nil {
			p.XML.Add(cib.New("fence_event", "action", e.Action, "target", e.Target, "client", e.Client, "origin", e.Origin, "status", e.State, "delegate", e.Delegate, "completed", e.Completed.Format("2006-01-02 15:04:05Z07:00")))
			continue
		}
		p.Println(fenceLine(e))
	}
	if p.XML == nil {
		p.Printf("%d event%s found\n", len(events), map[bool]string{true: "", false: "s"}[len(events) == 1])
	}
	return nil
}

func fenceLine(e api.FenceEvent) string {
	switch e.State {
	case "pending":
		return fmt.Sprintf("%s of %s pending: client=%s, origin=%s", e.Action, e.Target, e.Client, e.Origin)
	case "success":
		return fmt.Sprintf("%s of %s successful: delegate=%s, client=%s, origin=%s, completed='%s'", e.Action, e.Target, e.Delegate, e.Client, e.Origin, e.Completed.Format("2006-01-02 15:04:05Z07:00"))
	}
	if e.Cancelled {
		return fmt.Sprintf("%s of %s cancelled: client=%s, origin=%s, completed='%s' (%s)", e.Action, e.Target, e.Client, e.Origin, e.Completed.Format("2006-01-02 15:04:05Z07:00"), e.Reason)
	}
	return fmt.Sprintf("%s of %s failed: delegate=%s, client=%s, origin=%s, completed='%s'", e.Action, e.Target, e.Delegate, e.Client, e.Origin, e.Completed.Format("2006-01-02 15:04:05Z07:00"))
}

// validate checks the options against the metadata of a fence agent.
func (a *stonithCall) validate(p *program) error {
	id := resources.AgentID{Class: resources.ClassStonith, Type: a.agent}
	m, err := p.Agents(p.src.Live()).Metadata(p.Ctx, id)
	if err != nil {
		return err
	}
	_, invalid := m.Resolve(a.params)
	if p.XML != nil {
		p.XML.Add(cib.New("validate", "agent", a.agent, "class", "stonith", "valid", fmt.Sprint(invalid == nil)))
	}
	if !a.quiet {
		p.Printf("Validation of %s %s\n", a.agent, map[bool]string{true: "succeeded", false: "failed"}[invalid == nil])
	}
	if invalid != nil {
		return exit.With(exit.Error, invalid)
	}
	return nil
}
