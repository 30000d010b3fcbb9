package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/controller"
	"systole/crm/exit"
	"systole/crm/store"
	"systole/resources"
)

// backend answers the requests of the API on this node. If only the DC can answer, it passes the request on to the
// DC's API.
type backend struct {
	*attributes
	*history
	n *Node
}

var _ api.Backend = backend{}

// Backend returns what answers the API, for callers in the same process. Their context must say who asks
// ([api.WithPeer]).
func (n *Node) Backend() api.Backend { return n.backend() }

func (n *Node) backend() backend { return backend{n.attrs, n.history, n} }

// CIB implements api.Backend. Unless local is true, it fetches the DC's copy: that is faster than waiting until this
// node's own copy is up to date, except for a large CIB.
func (b backend) CIB(ctx context.Context, local bool) (api.CIBReply, error) {
	if local {
		s := b.n.gateway.caughtUp(ctx)
		s.CIB = b.n.asSeen(s.CIB)
		return cibReply(s, s.CIB.Root(), false), nil
	}
	return b.fresh(ctx, (*cib.CIB).Root, func(ctx context.Context, dc *api.Client) (api.CIBReply, error) {
		if large(b.n.CIB()) {
			return b.upToDate(ctx)
		}
		return dc.CIB(ctx, false)
	})
}

// large says whether the histories in a CIB take more than about a megabyte.
func large(c *cib.CIB) bool {
	histories := 0
	for r := range command.Records(c) {
		histories += r.HistoryCount()
	}
	return histories > 1500
}

// upToDate returns this node's own copy, once it has every change that is committed by now.
func (b backend) upToDate(ctx context.Context) (api.CIBReply, error) {
	index, err := b.n.gateway.readIndex(ctx)
	if err != nil {
		return api.CIBReply{}, err
	}
	s, err := b.n.store.WaitIndex(ctx, index)
	if err != nil {
		return api.CIBReply{}, err
	}
	return cibReply(s, s.CIB.Root(), true), nil
}

// Configuration implements api.Backend. It also has every committed change.
func (b backend) Configuration(ctx context.Context) (api.CIBReply, error) {
	return b.fresh(ctx, func(c *cib.CIB) *cib.Element { return c.Root().WithChildren(c.Configuration()) },
		func(ctx context.Context, dc *api.Client) (api.CIBReply, error) { return dc.Configuration(ctx) })
}

// fresh returns a part of the CIB with every change that is committed by now.
func (b backend) fresh(ctx context.Context, part func(*cib.CIB) *cib.Element, there func(context.Context, *api.Client) (api.CIBReply, error)) (api.CIBReply, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var r api.CIBReply
	var err error
	untilAnswered(ctx, func() (answered bool) {
		r, err = ask(ctx, b.n.gateway, func() (api.CIBReply, error) {
			s, err := b.n.store.Read(ctx)
			if err != nil {
				return api.CIBReply{}, err
			}
			return cibReply(s, part(s.CIB), true), nil
		}, there)
		return err == nil || api.PeerFrom(ctx).Node != ""
	})
	if err != nil {
		return r, &api.Error{Code: api.CodeQuorum, Message: "read the CIB: " + err.Error() + lostQuorum + "; this node's own copy is read by crm status and cibadmin -l -Q"}
	}
	return r, nil
}

func cibReply(s store.Snapshot, part *cib.Element, linearizable bool) api.CIBReply {
	return api.CIBReply{XML: part.String(), Version: s.CIB.Version().String(), Index: s.Index, Linearizable: linearizable}
}

func (b backend) Propose(ctx context.Context, p api.Proposal) (api.ProposeReply, error) {
	e, err := b.change(ctx, p)
	if err != nil {
		return api.ProposeReply{}, err
	}
	if err := errors.Join(b.n.watchdogTooShort(e), b.n.tooLarge(e)); err != nil {
		return api.ProposeReply{}, err
	}
	if p.DryRun {
		c := b.n.CIB()
		live, _, err := command.Live(c, e, b.n.gateway.members())
		if err != nil {
			return api.ProposeReply{Code: int(exit.Of(err)), Message: err.Error(), Version: c.Version().String()}, nil
		}
		_, reply := command.Apply(c, live)
		return replyOf(proposal{Reply: reply}), nil
	}
	out, err := b.n.gateway.write(ctx, e)
	if err != nil {
		return api.ProposeReply{}, err
	}
	return replyOf(out), nil
}

// change makes the log entry of a proposal.
func (b backend) change(ctx context.Context, p api.Proposal) (command.Entry, error) {
	e := b.n.gateway.userEntry(ctx, command.KindCIB, p.Origin)
	e.Change = &command.Change{Ops: p.Ops()}
	for i, op := range e.Change.Ops {
		if op.Kind == cib.OpReplace && op.XPath == "" {
			e.Change.Ops[i].Data = b.n.withQuorum(op.Data)
		}
	}
	if p.ExpectVersion != "" {
		v, err := parseVersion(p.ExpectVersion)
		if err != nil {
			return e, err
		}
		e.Change.Expected = &v
	}
	return e, nil
}

// parseVersion reads "A.E.U" or "A.E"; the second form accepts any num_updates.
func parseVersion(s string) (cib.Version, error) {
	v := cib.Version{NumUpdates: cib.AnyNumUpdates}
	n := strings.Count(s, ".")
	var err error
	if n == 2 {
		_, err = fmt.Sscanf(s, "%d.%d.%d", &v.AdminEpoch, &v.Epoch, &v.NumUpdates)
	} else {
		_, err = fmt.Sscanf(s, "%d.%d", &v.AdminEpoch, &v.Epoch)
	}
	if err != nil {
		return v, &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("version %q is not of the form admin_epoch.epoch.num_updates", s)}
	}
	return v, nil
}

func replyOf(p proposal) api.ProposeReply {
	return api.ProposeReply{Code: int(p.Reply.Code), Message: p.Reply.Msg, Version: p.Reply.Version.String(), Index: p.Index}
}

// Status implements api.Backend. The links are those of this node, even if the rest is the DC's.
func (b backend) Status(ctx context.Context) (api.Status, error) {
	out, err := b.status(ctx)
	for i := range out.Nodes {
		ns := &out.Nodes[i]
		ns.Links = nil
		for _, l := range b.n.cfg.Fabric.Peer(ns.Name).Links {
			ns.Links = append(ns.Links, api.LinkStatus{Address: l.Addr, State: string(l.State)})
		}
	}
	return out, err
}

func (b backend) status(ctx context.Context) (api.Status, error) {
	n := b.n
	s := n.store.Snapshot()
	d := n.store.DC()
	out := api.Status{
		Cluster: n.cfg.Cluster, Node: n.cfg.Name, NodeID: nodeID(s.CIB, n.cfg.Name), Version: n.cfg.Version,
		Index: s.Index, Uptime: api.FromDuration(time.Since(n.started)),
		LeaseRemaining: api.FromDuration(n.Remaining()),
		RestartGrant:   api.FromDuration(command.RecordOf(s.CIB, n.cfg.Name).Promise.Restart),
		Warnings:       n.warnings(ctx),
	}
	if dc, term := n.right.DC(); n.Remaining() > 0 || d.Active {
		out.DC, out.Term, out.Quorum = dc, term, true
	}
	servers := n.store.Servers()
	heard := n.heart.heard.Load()
	var gossip map[string]string
	if n.cfg.Gossip != nil {
		gossip = n.cfg.Gossip()
	}
	seen := n.asSeen(s.CIB)
	for e := range s.CIB.Section("nodes").Each("node") {
		name := e.Get("uname")
		ns := api.NodeStatus{Name: name, ID: e.ID(), Address: n.cfg.Fabric.Peer(name).Addr(), Witness: command.IsWitness(e), LastBeat: -1, Gossip: gossip[name]}
		ns.Voter = slices.ContainsFunc(servers, func(v store.Server) bool { return v.Node == name && v.Voter })
		ns.Online = command.RecordOf(seen, name).Online
		if heard != nil {
			if h, ok := (*heard)[name]; ok {
				ns.LastBeat = api.FromDuration(h.silent)
			}
		}
		n.heart.describe(&ns)
		out.Nodes = append(out.Nodes, ns)
	}
	slices.SortFunc(out.Nodes, func(a, b api.NodeStatus) int { return strings.Compare(a.Name, b.Name) })
	if d.Active {
		out.Transition = transitionStatus(n.Controller())
		return withTroubles(out), nil
	}
	out.Transition.State = api.TransitionNoDC
	// The short time-out lets the status of this node appear even if the DC does not answer.
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	there, err := ask(ctx, b.n.gateway, func() (api.Status, error) { return out, nil },
		func(ctx context.Context, dc *api.Client) (api.Status, error) { return dc.Status(ctx) })
	if err == nil {
		out.Transition, out.Nodes = there.Transition, there.Nodes
	} else if out.Quorum && out.DC == d.Leader && out.DC != out.Node && api.PeerFrom(ctx).Node == "" {
		out.Warnings = append(out.Warnings, unansweredDC(out.DC))
	}
	return withTroubles(out), nil
}

func transitionStatus(s controller.Snapshot) api.TransitionStatus {
	out := api.TransitionStatus{ID: s.Transition, Trigger: s.Trigger, Pending: s.Pending(), Waiting: s.Waiting}
	for _, a := range s.Awaited() {
		out.Awaited = append(out.Awaited, api.Awaited(a))
	}
	switch s.State {
	case controller.Off:
		out.State = api.TransitionNoDC
	case controller.Waiting:
		out.State = api.TransitionWaiting
	case controller.Idle:
		out.State = api.TransitionIdle
	default:
		out.State = api.TransitionRunning
	}
	if s.Transition > 0 {
		out.Input = inputName(s)
	}
	return out
}

func inputName(s controller.Snapshot) string { return fmt.Sprintf("input-%d-%d", s.Term, s.Transition) }

// warnings are sentences about what is wrong with the cluster now.
func (n *Node) warnings(ctx context.Context) []string {
	var out []string
	if n.cfg.Warnings != nil {
		out = n.cfg.Warnings(ctx)
	}
	out = append(out, timingWarnings(n.cfg.Timing, n.measured())...)
	if full := n.store.RoomWarning(); full != "" {
		out = append(out, full)
	}
	return append(out, lossWarnings(n.CIB(), time.Now())...)
}

func (b backend) Settle(ctx context.Context, timeout time.Duration) (settled api.Settled, err error) {
	if timeout <= 0 {
		timeout = time.Hour
	}
	index, err := b.n.gateway.readIndex(ctx)
	if err != nil {
		return api.Settled{}, &api.Error{Code: api.CodeQuorum, Message: err.Error()}
	}
	until := time.Now().Add(timeout)
	giveUp := time.Now().Add(patience)
	untilAnswered(ctx, func() (answered bool) {
		asked := time.Now()
		settled, err = ask(ctx, b.n.gateway, func() (api.Settled, error) { return b.n.settled(ctx, index, time.Until(until)) },
			func(ctx context.Context, dc *api.Client) (api.Settled, error) {
				return dc.Settle(ctx, time.Until(until))
			})
		if err == nil {
			b.n.gateway.noteIndex(settled.Index)
		}
		if time.Since(asked) > time.Second { // there was a DC; wait for the next one again
			giveUp = time.Now().Add(patience)
		}
		return err == nil || api.PeerFrom(ctx).Node != "" || time.Now().After(giveUp)
	})
	return settled, err
}

// settled runs on the DC. It waits until nothing is left to do for the CIB at the index, or until this node is no longer DC.
func (n *Node) settled(ctx context.Context, index uint64, timeout time.Duration) (api.Settled, error) {
	ctx, leading := n.gateway.whileLeading(ctx, n.cfg.Name)
	defer leading()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for {
		next := n.news.wait()
		s := n.Controller()
		if s.Settled() && s.Index >= index {
			return api.Settled{Settled: true, Index: s.Index}, nil
		}
		select {
		case <-next:
		case <-timer.C:
			return api.Settled{Index: s.Index, Pending: append(s.Pending(), s.Waiting...)}, nil
		case <-ctx.Done():
			return api.Settled{}, context.Cause(ctx)
		}
	}
}

func (b backend) Watch(ctx context.Context, after uint64) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		for {
			next := b.n.news.wait()
			s := b.n.store.Snapshot()
			dc, _ := b.n.right.DC()
			e := api.Event{Index: s.Index, Version: s.CIB.Version().String(), DC: dc, Quorum: b.n.Remaining() > 0}
			if b.n.store.DC().Active {
				e.Transition = string(transitionStatus(b.n.Controller()).State)
			}
			if s.Index > after && !yield(e, nil) {
				return
			}
			select {
			case <-next:
			case <-ctx.Done():
				return
			}
		}
	}
}

// Directors implements api.Backend.
func (b backend) Directors(ctx context.Context) ([]api.NodeDirectors, error) {
	if b.n.cfg.Directors == nil {
		return []api.NodeDirectors{}, nil
	}
	return b.n.cfg.Directors(ctx)
}

// Agents implements api.Backend. It lists the classes of agents, or the agents of one class. Those of OCF are written
// provider:type, unless a provider is given.
func (b backend) Agents(_ context.Context, class, provider string) ([]string, error) {
	if b.n.cfg.Catalog == nil {
		return nil, nil
	}
	switch {
	case class == "":
		return b.n.cfg.Catalog.Classes(), nil
	case class != string(resources.ClassOCF) || provider != "":
		return b.n.cfg.Catalog.List(class, provider)
	}
	var out []string
	for _, p := range b.n.cfg.Catalog.Providers("") {
		types, err := b.n.cfg.Catalog.List(class, p)
		if err != nil {
			return nil, err
		}
		for _, t := range types {
			out = append(out, p+":"+t)
		}
	}
	return out, nil
}

func (b backend) AgentMeta(ctx context.Context, agent string) ([]byte, error) {
	id, err := agentID(agent)
	if err != nil {
		return nil, err
	}
	if b.n.cfg.Catalog == nil {
		return nil, &api.Error{Code: api.CodeNoSuch, Message: "this node cannot list agents"}
	}
	meta, err := b.n.cfg.Catalog.MetaData(ctx, id)
	if err != nil {
		return nil, &api.Error{Code: api.CodeNoSuch, Message: err.Error()}
	}
	return meta, nil
}

// agentID reads "ocf:heartbeat:Dummy" or "systemd:nginx".
func agentID(s string) (resources.AgentID, error) {
	parts := strings.SplitN(s, ":", 3)
	switch {
	case len(parts) == 3 && parts[0] == string(resources.ClassOCF):
		return resources.AgentID{Class: resources.ClassOCF, Provider: parts[1], Type: parts[2]}, nil
	case len(parts) >= 2 && parts[0] != string(resources.ClassOCF):
		return resources.AgentID{Class: resources.Class(parts[0]), Type: strings.Join(parts[1:], ":")}, nil
	}
	return resources.AgentID{}, &api.Error{Code: api.CodeUsage, Message: fmt.Sprintf("agent %q is not of the form ocf:PROVIDER:TYPE or CLASS:TYPE", s)}
}

func (b backend) History(context.Context) ([]api.Change, error) {
	var out []api.Change
	for _, r := range b.n.store.History() {
		out = append(out, api.Change{Version: r.Version.String(), Index: r.Index, Time: r.Time, User: r.User,
			Origin: strings.TrimSpace(r.Client + " on " + r.Origin), Comment: r.Summary})
	}
	slices.Reverse(out)
	return out, nil
}

func (b backend) HistoryShow(_ context.Context, version string) (api.CIBReply, error) {
	r, e, ok := b.n.store.Revision(version)
	if !ok {
		return api.CIBReply{}, &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("configuration %s is not in the history, or not any more: \"crm configure history\" lists what there is", version)}
	}
	return api.CIBReply{XML: e.String(), Version: r.Version.String(), Index: r.Index, Linearizable: true}, nil
}

func (b backend) Inputs(context.Context) ([]api.InputFile, error) {
	if b.n.cfg.Inputs == nil {
		return nil, nil
	}
	return b.n.cfg.Inputs.List()
}

func (b backend) Input(_ context.Context, name string) ([]byte, error) {
	if b.n.cfg.Inputs == nil {
		return nil, &api.Error{Code: api.CodeNoSuch, Message: "this node does not keep the scheduler's inputs"}
	}
	return b.n.cfg.Inputs.Load(name)
}

// failed turns an error of the CIB into one of the API.
func failed(err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e
	}
	return &api.Error{Code: int(exit.Of(err)), Message: err.Error()}
}
