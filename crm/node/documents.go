package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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

// documents answers the API's requests that read or change the CIB.
type documents struct {
	name  string
	log   *slog.Logger
	store documentsStore
	cib   func() *cib.CIB
	mode  func() pair.Mode

	gateway *gateway
	config  *configCache
	local   localView
	amend   func(context.Context, command.Entry) (command.Reply, error) // changes the CIB while the peer of a pair is lost
}

// CIB implements apiserver.Backend. Unless local is true, it fetches the DC's copy: that is faster than waiting until this
// node's own copy is up to date, except for a large CIB.
func (d *documents) CIB(ctx context.Context, local bool) (api.CIBReply, error) {
	if local {
		s := d.gateway.awaitOwnWrites(ctx)
		s.CIB = d.local.shownCIB(s)
		return cibReply(s, s.CIB.Root(), false), nil
	}
	return d.fresh(ctx, (*cib.CIB).Root, func(ctx context.Context, dc *api.Client) (api.CIBReply, error) {
		if large(d.cib()) {
			return d.upToDate(ctx)
		}
		return dc.CIB(ctx, false)
	})
}

// large reports whether the operation histories in a CIB take more than about a megabyte.
func large(c *cib.CIB) bool {
	histories := 0
	for r := range command.Records(c) {
		histories += r.HistoryCount()
	}
	return histories > 1500
}

// upToDate returns this node's own copy, once it has every change that is committed by now.
func (d *documents) upToDate(ctx context.Context) (api.CIBReply, error) {
	index, err := d.gateway.readIndex(ctx)
	if err != nil {
		return api.CIBReply{}, err
	}
	s, err := d.store.WaitIndex(ctx, index)
	if err != nil {
		return api.CIBReply{}, err
	}
	return cibReply(s, s.CIB.Root(), true), nil
}

// Configuration implements apiserver.Backend. It also has every committed change.
func (d *documents) Configuration(ctx context.Context) (api.CIBReply, error) {
	return d.fresh(ctx, func(c *cib.CIB) *cib.Element { return c.Root().WithChildren(c.Configuration()) },
		func(ctx context.Context, dc *api.Client) (api.CIBReply, error) { return dc.Configuration(ctx) })
}

// fresh returns a part of the CIB with every committed change. The DC extracts it with part; other nodes ask the DC with there.
func (d *documents) fresh(ctx context.Context, part func(*cib.CIB) *cib.Element, there func(context.Context, *api.Client) (api.CIBReply, error)) (api.CIBReply, error) {
	ctx, cancel := context.WithTimeout(ctx, dcWait)
	defer cancel()
	var r api.CIBReply
	var err error
	wake.Until(ctx, dcRetry, func() (answered bool) {
		r, err = askDC(ctx, d.gateway, func() (api.CIBReply, error) {
			s, err := d.store.Read(ctx)
			if err != nil {
				return api.CIBReply{}, err
			}
			return cibReply(s, part(s.CIB), true), nil
		}, there)
		return err == nil || api.PeerFrom(ctx).Node != "" // a node that has forwarded the request retries it itself
	})
	if err != nil && waitsAlone(d.mode()) {
		return r, refusedApart(errors.New("cannot read the CIB (crm status and cibadmin -l -Q show this node's own copy)"), d.mode())
	}
	if err != nil {
		remedy := d.gateway.noDCRemedy()
		if dc := d.store.DC().Leader; dc != "" && dc != d.name && unanswered(err) {
			remedy = "; the DC " + dc + " does not answer over TCP: check its firewall and the MTU, and try again"
		}
		return r, &api.Error{Code: api.CodeQuorum, Message: "cannot read the CIB: " + err.Error() + remedy + ". To read this node's own copy, use crm status or cibadmin -l -Q"}
	}
	return r, nil
}

func cibReply(s store.Snapshot, part *cib.Element, linearizable bool) api.CIBReply {
	return api.CIBReply{XML: part.String(), Version: s.CIB.Version().String(), Index: s.Index, Linearizable: linearizable}
}

// Propose implements apiserver.Backend. It checks a change of the CIB, and commits it unless it is a dry run.
func (d *documents) Propose(ctx context.Context, p api.Proposal) (api.ProposeReply, error) {
	if err := proposal.CheckSize(p, d.cib().Root()); err != nil {
		return api.ProposeReply{}, err
	}
	e, err := d.change(ctx, p)
	if err != nil {
		return api.ProposeReply{}, err
	}
	if refusal, err := d.trial(ctx, e); err != nil {
		return api.ProposeReply{}, err
	} else if refusal.Code != exit.OK {
		return replyOf(proposeResult{Reply: refusal}), nil
	}
	c := d.cib()
	if err := cmp.Or(watchdogTooShort(c, e), context.Cause(ctx)); err != nil {
		return api.ProposeReply{}, err
	}
	if p.DryRun {
		live, _, err := command.Live(c, e, d.gateway.members())
		if err != nil {
			return api.ProposeReply{Code: int(exit.Of(err)), Message: err.Error(), Version: c.Version().String()}, nil
		}
		_, reply := command.Apply(c, live)
		return replyOf(proposeResult{Reply: reply}), nil
	}
	mode := d.mode()
	if mode.RefusesChanges || waitsAlone(mode) {
		return d.proposeApart(ctx, e, mode)
	}
	out, err := d.gateway.write(ctx, e)
	if err != nil {
		return api.ProposeReply{}, err
	}
	return replyOf(out), nil
}

// change makes the log entry of a proposal.
func (d *documents) change(ctx context.Context, p api.Proposal) (command.Entry, error) {
	e := d.gateway.userEntry(ctx, command.KindCIB, p.Origin)
	e.Change = &command.Change{Ops: proposal.Ops(p)}
	for i, op := range e.Change.Ops {
		if op.Kind == cib.OpReplace && op.XPath == "" {
			e.Change.Ops[i].Data = command.WithQuorum(d.cib(), op.Data)
		}
	}
	if p.ExpectVersion != "" {
		v, err := cib.ParseExpected(p.ExpectVersion)
		if err != nil {
			return e, &api.Error{Code: api.CodeUsage, Message: err.Error()}
		}
		e.Change.Expected = &v
	}
	return e, nil
}

func replyOf(p proposeResult) api.ProposeReply {
	return api.ProposeReply{Code: int(p.Reply.Code), Message: p.Reply.Msg, Version: p.Reply.Version.String(), Index: p.Index}
}

func (d *documents) History(context.Context) ([]api.Change, error) {
	var out []api.Change
	for _, r := range d.store.History() {
		out = append(out, api.Change{Version: r.Version.String(), Index: r.Index, Time: r.Time, User: r.User,
			Origin: strings.TrimSpace(r.Client + " on " + r.Origin), Comment: r.Summary})
	}
	slices.Reverse(out)
	return out, nil
}

func (d *documents) HistoryShow(_ context.Context, version string) (api.CIBReply, error) {
	r, e, ok := d.store.Revision(version)
	if !ok {
		return api.CIBReply{}, &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("configuration %s is not in the history: \"crm configure history\" lists the available versions", version)}
	}
	return api.CIBReply{XML: e.String(), Version: r.Version.String(), Index: r.Index, Linearizable: true}, nil
}
