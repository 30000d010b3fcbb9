package node

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
)

// This file records the timeout of this node's watchdog in the CIB, for fencing without a device. The daemon stops feeding
// the watchdog if its lease has ended and resources may still run, so the DC can fence a node by withholding its lease and
// waiting that long. The DC must never rely on the option have-watchdog, which is only a summary.

// watchdog keeps the CIB's record of this node's watchdog true.
type watchdog struct {
	name   string
	log    *slog.Logger
	store  replica
	record func() command.NodeRecord

	timeout time.Duration             // 0 without a watchdog
	allow   func(time.Duration) error // see Config.AllowWatchdog
	gateway *gateway
}

// recorded reports whether this node's watchdog is at least as quick as the CIB says. Otherwise nothing may be started here.
func (w *watchdog) recorded() bool {
	recorded := w.record().Watchdog
	return recorded == 0 || w.timeout > 0 && w.timeout <= recorded
}

// run keeps the timeout of this node's watchdog in the CIB. On the DC it also keeps the option have-watchdog up to date.
func (w *watchdog) run(ctx context.Context) {
	for {
		s, dc := w.store.Snapshot(), w.store.DC()
		rideOut := w.rideOut(s.CIB)
		// The DC must never wait too briefly, so raise the CIB's value before the device's timeout, and lower it afterwards.
		if err := w.allow(min(rideOut, command.RecordOf(s.CIB, w.name).WatchdogRideOut)); err != nil {
			w.log.Debug("the watchdog's timeout could not be shortened yet", "err", err)
			if !wake.Sleep(ctx, voterInterval) {
				return
			}
			continue
		}
		entry := w.ownEntry(s.CIB, rideOut)
		if entry == nil && dc.Active {
			entry = w.haveWatchdogEntry(s.CIB)
		}
		if entry != nil {
			p, err := w.gateway.propose(ctx, *entry)
			if err == nil {
				err = p.Reply.Err()
			}
			if err == nil {
				_, err = w.store.WaitIndex(ctx, p.Index)
			}
			if err != nil && !wake.Sleep(ctx, voterInterval) {
				return
			}
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-s.Next:
		case <-dc.Next:
		}
	}
}

// rideOut returns how much the watchdog should add to its timeout: the cluster's grace period for a silent node.
func (w *watchdog) rideOut(c *cib.CIB) time.Duration {
	if w.timeout == 0 {
		return 0
	}
	return rideOutOf(c)
}

// ownEntry makes the log entry with this node's watchdog; nil if the CIB has it already.
func (w *watchdog) ownEntry(c *cib.CIB, rideOut time.Duration) *command.Entry {
	r := command.RecordOf(c, w.name)
	recorded := r.Watchdog == w.timeout && r.WatchdogRideOut == rideOut
	if recorded || !slices.Contains(command.NodeNames(c), w.name) {
		return nil
	}
	e := w.gateway.entry(command.KindNode)
	e.Node = command.SetPatientWatchdog(w.name, w.timeout, rideOut)
	return &e
}

// haveWatchdogEntry makes the log entry that corrects have-watchdog; nil if it is correct.
func (w *watchdog) haveWatchdogEntry(c *cib.CIB) *command.Entry {
	have := watchdogsEverywhere(c)
	if optionsOf(c).Truth("have-watchdog") == have {
		return nil
	}
	set := cib.New("cluster_property_set", "id", "cib-bootstrap-options").Append(
		cib.New("nvpair", "id", "cib-bootstrap-options-have-watchdog", "name", "have-watchdog", "value", strconv.FormatBool(have)))
	e := w.gateway.entry(command.KindCIB)
	e.Change = &command.Change{Ops: []command.Op{
		{Kind: cib.OpDeleteAll, XPath: "/cib/configuration/crm_config//nvpair[@name='have-watchdog']"},
		{Kind: cib.OpModify, Section: "crm_config", Data: cib.New("crm_config").Append(set).String(), AllowCreate: true},
	}}
	return &e
}

// watchdogsEverywhere reports whether every node that may run something has a watchdog.
func watchdogsEverywhere(c *cib.CIB) bool {
	have := false
	for e := range command.ClusterNodes(c) {
		if command.IsWitness(e) {
			continue
		}
		if command.RecordOf(c, e.Get("uname")).Watchdog == 0 {
			return false
		}
		have = true
	}
	return have
}
