package fencesetup

import (
	"context"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/conf"
	"systole/crm/api/exit"
	"systole/crm/config/options"
	"systole/crm/consensus/command"
	"systole/crm/control/fencing"
	"systole/crm/control/pair"
)

// This file plans the fencing kind "witness", which needs no fence device. A third voter gives the cluster a majority, and a
// node that loses contact with the majority is reset by its own watchdog.

// prepareWatchdogs checks that watchdog fencing is possible, and plans to arm a watchdog on each node that has none.
func (p *Plan) prepareWatchdogs(ctx context.Context) error {
	o := p.view.Options()
	switch devices := fencing.Read(p.view, "", p.Nodes).Devices; {
	case p.Voters+len(p.Auxiliaries) < pair.WatchdogVoters:
		return exit.Errorf(exit.Unsatisfied, "watchdogs need a third voter; run crm cluster token here, and crm cluster join --witness --start on a third machine")
	case o.Text("no-quorum-policy") == "ignore":
		return exit.Errorf(exit.Unsatisfied, "with no-quorum-policy=ignore, an isolated node would never reset itself; remove that property")
	case len(devices) > 0:
		return exit.Errorf(exit.Unsatisfied, "watchdogs are not used for nodes that have a fence device; stop %s first", devices[0].ID)
	}
	if o.Span("stonith-watchdog-timeout") <= 0 {
		p.Options["stonith-watchdog-timeout"] = "-1" // twice the timeout of the node's watchdog device
	}
	if p.Voters < pair.WatchdogVoters {
		p.Options["voting-nodes"] = ""
		p.Warnings = append(p.Warnings, "watchdogs need a third voter, so "+strings.Join(p.Auxiliaries, ", ")+
			" will vote again, and all services stop when half of the voters are off; a witness would avoid that")
	}
	p.ready = p.awaitWatchdogs
	doc, err := p.CIB(ctx)
	if err != nil {
		return err
	}
	unarmed := slices.DeleteFunc(slices.Clone(p.Nodes), func(node string) bool { return command.RecordOf(doc, node).Watchdog > 0 })
	for _, node := range unarmed { // load all drivers first, so that a missing driver is noticed before any watchdog is armed
		if err := p.planWatchdogDrivers(ctx, node, p.settings[node]["watchdog"]); err != nil {
			return err
		}
	}
	for _, node := range unarmed {
		if err := p.planWatchdog(ctx, node, p.settings[node]["watchdog"]); err != nil {
			return err
		}
	}
	return nil
}

var watchdogSetting = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^[ \t]*watchdog[ \t]*=.*\n?`)
})

// planWatchdog plans to set the watchdog device in a node's systole.conf, and to reload its daemon.
func (p *Plan) planWatchdog(ctx context.Context, node, device string) error {
	before, err := p.Machines.Read(ctx, node, conf.Path)
	if err != nil {
		return err
	}
	after := withLine(watchdogSetting().ReplaceAllString(before, ""), "watchdog = "+device)
	p.preparations = append(p.preparations, Step{
		Node: node, What: "let systoled feed the watchdog " + device, Files: []Edit{{conf.Path, before, after}}, Reloads: true,
	})
	return nil
}

// planWatchdogDrivers plans to load the device's driver, now and at each boot. An undone step leaves the driver loaded, but idle.
func (p *Plan) planWatchdogDrivers(ctx context.Context, node, device string) error {
	if !path.IsAbs(device) {
		return exit.Errorf(exit.Usage, "watchdog=%s is not a path such as /dev/watchdog", device)
	}
	drivers, err := p.Machines.Run(ctx, node, Script{"watchdog-drivers", []string{device}})
	if err != nil {
		return err
	}
	for driver := range strings.FieldsSeq(drivers) {
		list := "/etc/modules-load.d/" + driver + ".conf"
		before, err := p.Machines.Read(ctx, node, list)
		if err != nil {
			return err
		}
		p.preparations = append(p.preparations, Step{
			Node: node, What: "load " + driver + ", now and at each boot",
			Files: []Edit{{list, before, withLine(before, driver)}}, Do: Script{"watchdog-load", []string{driver, device}},
		})
		if driver == "softdog" {
			p.Warnings = append(p.Warnings, node+" will use softdog, which cannot reset a machine whose kernel hangs; give it a watchdog device if you can")
		}
	}
	return nil
}

func withLine(text, line string) string {
	if slices.Contains(strings.Split(text, "\n"), line) {
		return text
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return text + line + "\n"
}

// awaitWatchdogs waits until all nodes report a watchdog, which a daemon does only after it has armed the device.
func (p *Plan) awaitWatchdogs(ctx context.Context) error {
	return eventually(ctx, func() error {
		doc, err := p.CIB(ctx)
		if err != nil {
			return err
		}
		if !options.Read(doc.Configuration(), time.Now()).Truth("have-watchdog") {
			return errors.New("not every node feeds a watchdog; journalctl -u systoled says why")
		}
		p.Person.Print("Tested: the watchdogs of " + strings.Join(p.Nodes, " and ") + " are armed.")
		return nil
	})
}
