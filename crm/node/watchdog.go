package node

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
	"systole/crm/consensus/wake"
)

// This file records the timeout of this node's hardware watchdog in the CIB (the replicated configuration and status).
// That allows fencing without a device. The daemon stops feeding the watchdog if its lease (its permission to run
// resources) has ended, and resources may still run. So the DC, the node that coordinates the cluster, can fence a node
// by withholding its lease and waiting for the recorded time. The real time must therefore never be longer.
//
// The time has two parts: the device's own timeout, and an extension that lets the node survive a short loss of contact
// (the option ride-out).

// watchdog keeps the CIB's record of this node's watchdog true.
type watchdog struct {
	name   string
	log    *slog.Logger
	store  replica
	record func() command.NodeRecord // this node's state in the CIB

	timeout        time.Duration             // the device's own timeout; 0 without a watchdog
	allowExtension func(time.Duration) error // limits the extension; see Config.AllowWatchdog
	gateway        *gateway
}

// isAsQuickAsRecorded reports whether this node's watchdog keeps what the CIB promises. If it does not, nothing may be
// started here.
func (w *watchdog) isAsQuickAsRecorded() bool {
	recorded := w.record().Watchdog
	if recorded == 0 { // the cluster does not rely on a watchdog here
		return true
	}
	return w.timeout > 0 && w.timeout <= recorded
}

// run keeps the record up to date until ctx is done.
func (w *watchdog) run(ctx context.Context) {
	for {
		snapshot, leadership := w.store.Snapshot(), w.store.DC()
		committed, err := w.update(ctx, snapshot.CIB, leadership)
		switch {
		case err != nil: // try again after a pause
			if !wake.Sleep(ctx, voterInterval) {
				return
			}
		case committed: // look again at once: a longer extension may now be allowed
		default: // all is correct, so wait until the CIB or the DC changes
			select {
			case <-ctx.Done():
				return
			case <-snapshot.Next:
			case <-leadership.Next:
			}
		}
	}
}

// update sets the device's extension, and commits one correction of the CIB if any is needed.
func (w *watchdog) update(ctx context.Context, c *cib.CIB, leadership store.DC) (committed bool, err error) {
	// The device must never wait longer than the CIB says, so it gets the shorter of the two extensions. For example:
	//
	//	ride-out rises from 5 s to 10 s  the device stays at 5 s until the CIB has 10 s
	//	ride-out falls from 10 s to 5 s  the device gets 5 s now, and only then does the CIB
	wanted, recorded := w.wantedExtension(c), command.RecordOf(c, w.name).WatchdogRideOut
	if err := w.allowExtension(min(wanted, recorded)); err != nil {
		w.log.Debug("the watchdog's timeout could not be shortened yet", "err", err)
		return false, err
	}
	entry := w.ownEntry(c, wanted)
	if isDC := leadership.Active; entry == nil && isDC {
		entry = w.haveWatchdogEntry(c)
	}
	if entry == nil {
		return false, nil
	}
	err = w.commit(ctx, *entry)
	return err == nil, err
}

// commit proposes an entry, and waits until this node's copy of the CIB has it.
func (w *watchdog) commit(ctx context.Context, entry command.Entry) error {
	proposed, err := w.gateway.propose(ctx, entry)
	if err != nil {
		return err
	}
	if err := proposed.Reply.Err(); err != nil {
		return err
	}
	_, err = w.store.WaitIndex(ctx, proposed.Index)
	return err
}

// wantedExtension returns the option ride-out, or 0 if there is no watchdog to extend.
func (w *watchdog) wantedExtension(c *cib.CIB) time.Duration {
	if w.timeout == 0 {
		return 0
	}
	return rideOutOf(c)
}

// ownEntry makes the log entry that records this node's watchdog. It returns nil if the record is correct, or if the
// CIB does not list this node yet.
func (w *watchdog) ownEntry(c *cib.CIB, extension time.Duration) *command.Entry {
	record := command.RecordOf(c, w.name)
	isCorrect := record.Watchdog == w.timeout && record.WatchdogRideOut == extension
	if isCorrect || !slices.Contains(command.NodeNames(c), w.name) {
		return nil
	}
	entry := w.gateway.entry(command.KindNode)
	entry.Node = command.SetPatientWatchdog(w.name, w.timeout, extension)
	return &entry
}

// haveWatchdogEntry makes the log entry that corrects the option have-watchdog; nil if it is correct. The DC keeps that
// option as a summary, and must never rely on it.
func (w *watchdog) haveWatchdogEntry(c *cib.CIB) *command.Entry {
	allHaveOne := watchdogsEverywhere(c)
	if optionsOf(c).Truth("have-watchdog") == allHaveOne {
		return nil
	}
	option := cib.New("nvpair",
		"id", "cib-bootstrap-options-have-watchdog", "name", "have-watchdog", "value", strconv.FormatBool(allHaveOne))
	section := cib.New("crm_config").Append(
		cib.New("cluster_property_set", "id", "cib-bootstrap-options").Append(option))
	entry := w.gateway.entry(command.KindCIB)
	entry.Change = &command.Change{Ops: []command.Op{
		// Delete the option first, because it may also be in other property sets.
		{Kind: cib.OpDeleteAll, XPath: "/cib/configuration/crm_config//nvpair[@name='have-watchdog']"},
		{Kind: cib.OpModify, Section: "crm_config", Data: section.String(), AllowCreate: true},
	}}
	return &entry
}

// watchdogsEverywhere reports whether there are nodes that may run resources, and all of them have a watchdog.
func watchdogsEverywhere(c *cib.CIB) bool {
	foundAny := false
	for node := range command.ClusterNodes(c) {
		if command.IsWitness(node) { // it only votes
			continue
		}
		if command.RecordOf(c, node.Get("uname")).Watchdog == 0 {
			return false
		}
		foundAny = true
	}
	return foundAny
}
