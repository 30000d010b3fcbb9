package fencesetup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/agents/fence/sbd"
	"systole/crm/api/exit"
	"systole/crm/config/isotime"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/resources"
)

// This file plans fencing with sbd, which resets a node through a message on a shared disk and the node's watchdog. The
// daemons start sbd only after the configuration is committed, because sbd cannot be stopped again.

// The bounds of the watchdog timeout. sbd reads its disk every second, and allows 3 s for that.
const (
	shortestSBDTimeout = 5 * time.Second
	usualSBDTimeout    = 10 * time.Second
	longestSBDTimeout  = 4 * time.Minute
)

// prepareSBD plans the watchdog drivers and the disks. It derives the fencing timeouts from msgwait, the time after which sbd
// considers a message delivered and its target reset.
func (p *Plan) prepareSBD(ctx context.Context) error {
	paths, timeout, err := p.sbdSettings()
	if err != nil {
		return err
	}
	for _, node := range p.Nodes {
		watchdog, err := p.Machines.Run(ctx, node, Script{"sbd-host", []string{strings.Join(paths, ";")}})
		if err == nil && watchdog != "" {
			p.Person.Print("sbd on " + node + " will use the watchdog " + watchdog + "; to choose another, set SBD_WATCHDOG_DEV in /etc/default/sbd.")
			err = p.planWatchdogDrivers(ctx, node, watchdog)
		}
		if err != nil {
			return err
		}
	}
	msgwait, err := p.planDisks(ctx, paths, timeout)
	if err != nil {
		return err
	}
	params := p.Devices[0].params
	params["devices"] = strings.Join(paths, ",")
	delete(params, "pcmk_host_list") // without a host list, the device can also fence a node that joins later
	for _, name := range []string{"pcmk_reboot_timeout", "pcmk_off_timeout"} {
		params[name] = cmp.Or(params[name], fmt.Sprintf("%ds", 2*msgwait/time.Second))
	}
	if len(paths) == 1 {
		p.Warnings = append(p.Warnings, "if "+paths[0]+" fails, all nodes are reset; three independent disks avoid that")
	}
	p.ownTest = func(ctx context.Context) error { return p.testSharing(ctx, paths) }
	p.committed = p.testSBD
	return nil
}

// sbdSettings returns the disks and the watchdog timeout that the user has given. The timeout is 0 if none is given.
func (p *Plan) sbdSettings() (paths []string, timeout time.Duration, err error) {
	given := p.settings[p.Nodes[0]]
	for _, other := range p.settings {
		if !maps.Equal(other, given) || other["devices"] != "" {
			return nil, 0, exit.Errorf(exit.Usage, "name the disks once for all nodes, as disks=PATH, and likewise the timeout")
		}
	}
	if paths, err = sbd.Paths(given["disks"]); err != nil {
		return nil, 0, exit.With(exit.Usage, err)
	}
	slices.Sort(paths)
	if given["timeout"] == "" {
		return paths, 0, nil
	}
	timeout, err = isotime.ParseInterval(given["timeout"])
	if err != nil || timeout < shortestSBDTimeout || timeout > longestSBDTimeout {
		return nil, 0, exit.Errorf(exit.Usage, "timeout must be from %v to %.0fs", shortestSBDTimeout, longestSBDTimeout.Seconds())
	}
	return paths, timeout.Truncate(time.Second), nil
}

// planDisks plans to initialize the blank disks, with the same timeout as the initialized ones. It returns the longest msgwait.
func (p *Plan) planDisks(ctx context.Context, paths []string, timeout time.Duration) (msgwait time.Duration, _ error) {
	var blank []string
	for _, path := range paths {
		switch h, err := p.sharedHeader(ctx, path); {
		case err != nil:
			return 0, err
		case h.UUID == "":
			blank = append(blank, path)
		case timeout != 0 && h.Watchdog != timeout:
			return 0, exit.Errorf(exit.Unsatisfied, "%s is an sbd disk with a timeout of %v, not %v; use that timeout, or a blank disk", path, h.Watchdog, timeout)
		default:
			timeout = h.Watchdog
			msgwait = max(msgwait, h.Msgwait)
		}
	}
	timeout = cmp.Or(timeout, usualSBDTimeout)
	for _, path := range blank {
		p.preparations = append(p.preparations, Step{
			Node: p.Nodes[0], What: "initialize the blank disk " + path + " for sbd",
			Do: Script{"sbd-disk", []string{path, fmt.Sprint(timeout.Seconds())}}, Undo: Script{"sbd-blank", []string{path}},
		})
	}
	return max(msgwait, 2*timeout), nil
}

// sharedHeader returns the header that all nodes see, or the zero value for a blank disk.
func (p *Plan) sharedHeader(ctx context.Context, path string) (sbd.Header, error) {
	var dumps []string
	for _, node := range p.Nodes {
		dump, err := p.Machines.Run(ctx, node, Script{"sbd-disk", []string{path}})
		if err != nil {
			return sbd.Header{}, err
		}
		dumps = append(dumps, dump)
		if dump != dumps[0] {
			return sbd.Header{}, exit.Errorf(exit.Unsatisfied, "%s is not the same disk on %s and %s; attach one disk to all nodes, "+
				"without a cache on the host, and use its name in /dev/disk/by-id", path, p.Nodes[0], node)
		}
	}
	if dumps[0] == "" {
		return sbd.Header{}, nil
	}
	return sbd.ReadHeader(path, dumps[0])
}

// testSharing checks that all nodes see the same disks, and that no disk is named twice.
func (p *Plan) testSharing(ctx context.Context, paths []string) error {
	seen := map[string]string{}
	for _, path := range paths {
		h, err := p.sharedHeader(ctx, path)
		if err != nil {
			return err
		}
		if other, twice := seen[h.UUID]; twice {
			return exit.Errorf(exit.Usage, "%s and %s are the same disk; name each disk once", other, path)
		}
		seen[h.UUID] = path
		p.Person.Print("Tested: " + strings.Join(p.Nodes, " and ") + " share " + path + ".")
	}
	return nil
}

// testSBD checks that sbd runs on each node, and that the next node in the list could fence it.
func (p *Plan) testSBD(ctx context.Context) error {
	doc, err := p.CIB(ctx)
	if err != nil {
		return err
	}
	d := p.Devices[0]
	for i, target := range p.Nodes {
		from := p.Nodes[(i+1)%len(p.Nodes)]
		boot := controller.Boot(command.RecordOf(doc, target).Incarnation)
		q := Question{Device: d.ID, Agent: resources.FenceSBD, Params: d.params, Action: "status", Target: target, Boot: boot}
		answer, err := p.Machines.Ask(ctx, from, q)
		if answer.Failure != "" { // try again: sbd's first start also allocates its slots on the disk, which can outlast one query
			answer, err = p.Machines.Ask(ctx, from, q)
		}
		if err != nil {
			return fmt.Errorf("fencing is on, but is not tested: %w", err)
		}
		if answer.Failure != "" {
			return exit.Errorf(exit.Unsatisfied, "fencing is on, but %s cannot fence %s yet: %s", from, target, answer.Failure)
		}
		p.Person.Print(fmt.Sprintf("Tested from %s: sbd runs on %s, and fencing it takes %s.", from, target, answer.Output))
	}
	return nil
}
