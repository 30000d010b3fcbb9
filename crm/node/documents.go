package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
	"systole/crm/consensus/wake"
	"systole/crm/control/pair"
	"systole/crm/service/proposal"
)

// This file answers the API's requests that read or change the CIB, the XML document with the cluster's configuration
// and status. Every node has a copy, but only that of the DC (the elected coordinator) is certain to have every
// committed change. So a read asks the DC, unless the user wants the local copy.

// documents implements the part of apiserver.Backend that deals with the CIB.
type documents struct {
	name  string
	log   *slog.Logger
	store documentsStore
	cib   func() *cib.CIB
	mode  func() pair.Mode // what the rules for a two-node cluster (a pair) demand now

	gateway *gateway
	config  *configCache
	local   localView // corrects this node's copy for display while there is no quorum
	// amend makes one of the few changes that a machine of a pair may make while its peer is lost.
	amend func(context.Context, command.Entry) (command.Reply, error)
}

// CIB returns the whole CIB: this node's own copy if local is true, and otherwise one with every committed change.
func (d *documents) CIB(ctx context.Context, local bool) (api.CIBReply, error) {
	if !local {
		return d.currentCIB(ctx)
	}
	snap := d.gateway.awaitOwnWrites(ctx)
	snap.CIB = d.local.shownCIB(snap)
	return cibReply(snap, snap.CIB.Root()), nil
}

// currentCIB returns the whole CIB with every committed change. Fetching the DC's copy is faster than waiting until
// this node's own copy is up to date, except for a large CIB.
func (d *documents) currentCIB(ctx context.Context) (api.CIBReply, error) {
	return d.readCurrent(ctx, (*cib.CIB).Root, func(ctx context.Context, dc *api.Client) (api.CIBReply, error) {
		if isLarge(d.cib()) {
			return d.upToDate(ctx)
		}
		const local = false
		return dc.CIB(ctx, local)
	})
}

// isLarge reports whether the operation histories in a CIB take more than about a megabyte.
func isLarge(c *cib.CIB) bool {
	histories := 0
	for record := range command.Records(c) {
		histories += record.HistoryCount()
	}
	return histories > 1500
}

// upToDate returns this node's own copy, once it has every change that is committed by now.
func (d *documents) upToDate(ctx context.Context) (api.CIBReply, error) {
	index, err := d.gateway.readIndex(ctx)
	if err != nil {
		return api.CIBReply{}, err
	}
	snap, err := d.store.WaitIndex(ctx, index)
	if err != nil {
		return api.CIBReply{}, err
	}
	return currentReply(snap, snap.CIB.Root()), nil
}

// Configuration returns the CIB without its status, with every committed change.
func (d *documents) Configuration(ctx context.Context) (api.CIBReply, error) {
	withoutStatus := func(c *cib.CIB) *cib.Element { return c.Root().WithChildren(c.Configuration()) }
	remote := func(ctx context.Context, dc *api.Client) (api.CIBReply, error) { return dc.Configuration(ctx) }
	return d.readCurrent(ctx, withoutStatus, remote)
}

// readCurrent returns a part of the CIB with every committed change, and waits for a DC if necessary. On the DC,
// extract takes that part from the CIB. Any other node asks the DC for it with remote.
func (d *documents) readCurrent(
	ctx context.Context,
	extract func(*cib.CIB) *cib.Element,
	remote func(context.Context, *api.Client) (api.CIBReply, error),
) (reply api.CIBReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, dcWait)
	defer cancel()
	local := func() (api.CIBReply, error) {
		snap, err := d.store.Read(ctx)
		if err != nil {
			return api.CIBReply{}, err
		}
		return currentReply(snap, extract(snap.CIB)), nil
	}
	wake.Until(ctx, dcRetry, func() (done bool) {
		reply, err = askDC(ctx, d.gateway, local, remote)
		return err == nil || isForwarded(ctx) // a node that has forwarded the request retries it itself
	})
	if err != nil {
		return reply, d.explainFailedRead(err)
	}
	return reply, nil
}

// explainFailedRead turns the error of a read into one that says what the user can do.
func (d *documents) explainFailedRead(err error) error {
	if waitsAlone(d.mode()) { // a machine of a pair that does not hear its peer, as after a boot alone
		const text = "cannot read the CIB (crm status and cibadmin -l -Q show this node's own copy)"
		return refusedApart(errors.New(text), d.mode())
	}
	remedy := d.gateway.noDCRemedy()
	if dc := d.store.DC().Leader; d.gateway.isOtherNode(dc) && unanswered(err) {
		remedy = "; the DC " + dc + " does not answer over TCP: check its firewall and the MTU, and try again"
	}
	return apiErrorf(api.CodeQuorum,
		"cannot read the CIB: %v%s. To read this node's own copy, use crm status or cibadmin -l -Q", err, remedy)
}

func cibReply(snap store.Snapshot, part *cib.Element) api.CIBReply {
	return api.CIBReply{XML: part.String(), Version: snap.CIB.Version().String(), Index: snap.Index}
}

// currentReply is cibReply for a snapshot that has every committed change.
func currentReply(snap store.Snapshot, part *cib.Element) api.CIBReply {
	reply := cibReply(snap, part)
	reply.Linearizable = true
	return reply
}

// Propose checks a change of the CIB, and commits it unless it is a dry run.
func (d *documents) Propose(ctx context.Context, p api.Proposal) (api.ProposeReply, error) {
	if err := proposal.CheckSize(p, d.cib().Root()); err != nil {
		return api.ProposeReply{}, err
	}
	entry, err := d.entryFor(ctx, p)
	if err != nil {
		return api.ProposeReply{}, err
	}
	verdict, err := d.trial(ctx, entry) // tries a large change on this node's copy first
	if err != nil {
		return api.ProposeReply{}, err
	}
	if verdict.Code != exit.OK {
		return replyOf(proposeResult{Reply: verdict}), nil
	}
	current := d.cib()
	if err := cmp.Or(watchdogTooShort(current, entry), context.Cause(ctx)); err != nil {
		return api.ProposeReply{}, err
	}
	if p.DryRun {
		return d.dryRun(current, entry), nil
	}
	mode := d.mode()
	if lacksPeer := mode.RefusesChanges || waitsAlone(mode); lacksPeer {
		return d.proposeApart(ctx, entry, mode) // applies one of the few changes that amend allows, or refuses
	}
	result, err := d.gateway.write(ctx, entry)
	if err != nil {
		return api.ProposeReply{}, err
	}
	return replyOf(result), nil
}

// entryFor makes the log entry of a proposal.
func (d *documents) entryFor(ctx context.Context, p api.Proposal) (command.Entry, error) {
	entry := d.gateway.userEntry(ctx, command.KindCIB, p.Origin)
	entry.Change = &command.Change{Ops: proposal.Ops(p)}
	for i, op := range entry.Change.Ops {
		if replacesAll := op.Kind == cib.OpReplace && op.XPath == ""; replacesAll {
			entry.Change.Ops[i].Data = command.WithQuorum(d.cib(), op.Data) // an old backup must not change the quorum
		}
	}
	if p.ExpectVersion != "" {
		expected, err := cib.ParseExpected(p.ExpectVersion)
		if err != nil {
			return entry, &api.Error{Code: api.CodeUsage, Message: err.Error()}
		}
		entry.Change.Expected = &expected
	}
	return entry, nil
}

// dryRun returns the reply that committing an entry would give.
func (d *documents) dryRun(current *cib.CIB, entry command.Entry) api.ProposeReply {
	// Live adapts a change to the running cluster, as a real commit does: for example, it keeps all members in the CIB.
	adapted, _, err := command.Live(current, entry, d.gateway.members())
	if err != nil {
		return api.ProposeReply{Code: int(exit.Of(err)), Message: err.Error(), Version: current.Version().String()}
	}
	_, reply := command.Apply(current, adapted)
	return replyOf(proposeResult{Reply: reply})
}

func replyOf(r proposeResult) api.ProposeReply {
	return api.ProposeReply{
		Code: int(r.Reply.Code), Message: r.Reply.Msg, Version: r.Reply.Version.String(), Index: r.Index,
	}
}

// History lists the earlier versions of the configuration, newest first.
func (d *documents) History(context.Context) ([]api.Change, error) {
	var changes []api.Change
	for _, r := range d.store.History() {
		changes = append(changes, api.Change{
			Version: r.Version.String(), Index: r.Index, Time: r.Time, User: r.User,
			Origin: strings.TrimSpace(r.Client + " on " + r.Origin), Comment: r.Summary,
		})
	}
	slices.Reverse(changes)
	return changes, nil
}

// HistoryShow returns an earlier version of the configuration.
func (d *documents) HistoryShow(_ context.Context, version string) (api.CIBReply, error) {
	r, content, ok := d.store.Revision(version)
	if !ok {
		return api.CIBReply{}, apiErrorf(api.CodeNoSuch,
			`configuration %s is not in the history: "crm configure history" lists the available versions`, version)
	}
	return api.CIBReply{XML: content.String(), Version: r.Version.String(), Index: r.Index, Linearizable: true}, nil
}
