package fencing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"systole/resources"
)

// This file tests whether the devices could fence a running node. It only queries them, and never switches anything.

// Verify returns an error if device d could not fence the target. timeout applies to each query. It is no error that d does not
// know the target, as long as another device does.
func Verify(ctx context.Context, s Setup, d Device, target string, timeout time.Duration, run Runner) error {
	f := fencing{Request: Request{Target: target, Timeout: timeout}, setup: s, run: run}
	if d.Params["pcmk_status_retries"] == "" { // a login may fail only twice, and the next check needs the second try
		d = d.with("pcmk_status_retries", "1")
	}
	able, err := f.verify(ctx, d)
	if able || err != nil {
		return err
	}
	for _, other := range s.DevicesFor(target) {
		if other.ID == d.ID {
			continue
		}
		if len(other.Nodes) == 0 { // it cannot be asked from here
			return nil
		}
		if ok, _ := f.canFence(ctx, other); ok {
			return nil
		}
	}
	return fmt.Errorf("it does not know %q; correct its pcmk_host_map or pcmk_host_list", d.Port(target))
}

// DevicesFor returns the devices that a fencing of the target may use.
func (s Setup) DevicesFor(target string) (all []Device) {
	for _, d := range s.Devices {
		inLevel := slices.ContainsFunc(s.Levels, func(l Level) bool { return slices.Contains(l.Devices, d.ID) })
		if inLevel || !s.Topology && d.Knows(target) != No {
			all = append(all, d)
		}
	}
	return all
}

// verify tests one device. able is true if the device can fence the target.
func (f *fencing) verify(ctx context.Context, d Device) (able bool, _ error) {
	agent, err := f.metadata(ctx, d)
	if err != nil {
		return false, err
	}
	if err := d.checkSettings(agent, f.setup.timeout); err != nil {
		return false, err
	}
	able = f.setup.Topology
	if !able {
		able, _ = f.canFence(ctx, d) // if no device is able, Verify returns its own error
	}
	knowsPower := agent.Offers(d.Action("status")) && !d.storage && !slices.Contains(nonPowerAgents, d.Agent)
	var res resources.Result
	switch {
	case able && knowsPower:
		res = f.query(ctx, "status", Call{Device: d, Target: f.Target, Port: d.Port(f.Target)}, onOrOff)
		if onOrOff(res) && !ok(res) {
			return able, Misreport{f.Target}
		}
	case agent.Offers(d.Action("monitor")):
		res = f.query(ctx, "monitor", Call{Device: d}, ok)
	}
	switch {
	case res.Status == resources.StatusTimeout:
		return able, errSilent
	case !ok(res):
		return able, errors.New(cmp.Or(res.Reason, fmt.Sprintf("its agent exited with status %d", res.Code)))
	case d.isSBD():
		return able, d.checkMsgwait(res, f.setup.timeout)
	}
	return able, nil
}

// checkSettings finds what would fail every fencing, although the device answers.
func (d Device) checkSettings(agent *resources.Metadata, clusterTimeout time.Duration) error {
	delay := interval(d.Params["delay"])
	for _, action := range []string{"reboot", "off"} {
		word := d.Action(action)
		unknown := len(agent.Actions) > 0 && !agent.Offers(word)
		if word != action && unknown {
			return fmt.Errorf("its agent has no action %q; correct pcmk_%s_action", word, action)
		}
		timeout := d.Timeout(action, clusterTimeout)
		if delay >= timeout {
			return fmt.Errorf("its delay of %v uses up the timeout of %v; shorten the delay, or raise pcmk_%s_timeout", delay, timeout, action)
		}
	}
	return nil
}

var errSilent = errors.New("it does not answer")
