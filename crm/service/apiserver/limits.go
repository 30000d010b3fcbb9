package apiserver

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/service/acl"
	"systole/crm/service/proposal"
	"systole/resources"
)

// This file applies the access lists (ACLs, crm/service/acl) to every request and answer of the API.

// aclBackend is a Backend that lets each user see and change only what the access lists allow. Every answer to a user must
// pass through it. A request that another node forwards was checked on that node.
type aclBackend struct {
	Backend
	access Access
}

// userView returns the part of this node's CIB that the user may see. nil means that the user is not restricted.
func (l aclBackend) userView(ctx context.Context) (*acl.Sight, error) {
	if !l.access.limits(api.PeerFrom(ctx)) {
		return nil, nil
	}
	return l.viewOf(ctx, l.access.CIB())
}

// viewOf applies the access lists in c to the requesting user. It returns nil if they do not restrict the user.
func (l aclBackend) viewOf(ctx context.Context, c *cib.CIB) (*acl.Sight, error) {
	p := api.PeerFrom(ctx)
	if p.Account && !acl.Enforced(c, time.Now()) {
		s, err := acl.Visit(c, p.User, l.access.Private.In(ctx))
		return s, denied(err)
	}
	s, err := acl.Look(c, acl.User{Name: p.User, Groups: groupNames(p)}, time.Now(), l.access.Private.In(ctx))
	return s, denied(err)
}

// denied turns an error of crm/service/acl into one of the API.
func denied(err error) error {
	if err == nil {
		return nil
	}
	return &api.Error{Code: int(exit.Of(err)), Message: err.Error()}
}

// withACL answers a request by calling fetch. For a restricted user, it first calls check, if not nil, to check the permission,
// and afterwards filter to remove what the user may not see. It also redacts the error of fetch.
func withACL[Out any](ctx context.Context, l aclBackend, check func(*acl.Sight) error, fetch func() (Out, error), filter func(*acl.Sight, Out) (Out, error)) (Out, error) {
	var none Out
	s, err := l.userView(ctx)
	if err != nil {
		return none, err
	}
	if s == nil {
		return fetch()
	}
	if check != nil {
		if err := check(s); err != nil {
			return none, denied(err)
		}
	}
	out, err := fetch()
	if err != nil {
		return none, redactError(s, err)
	}
	return filter(s, out)
}

func redactError(s *acl.Sight, err error) error {
	e := asError(err)
	return &api.Error{Code: e.Code, Message: s.Blot(e.Message)}
}

func unfiltered[Out any](_ *acl.Sight, out Out) (Out, error) { return out, nil }

// needsAll returns a permission check for a request that could do or show anything. has is readsAll or writesAll.
func needsAll(what string, has func(*acl.Sight) bool) func(*acl.Sight) error {
	return func(s *acl.Sight) error {
		if has(s) {
			return nil
		}
		return exit.Errorf(exit.InsufficientPriv, "you may not %s: this needs a role with access to the whole CIB; ask root", what)
	}
}

func writesAll(s *acl.Sight) bool { return s.Writes() }
func readsAll(s *acl.Sight) bool  { return s.Reads() }

func (l aclBackend) CIB(ctx context.Context, local bool) (api.CIBReply, error) {
	r, _, s, err := l.read(ctx, local)
	if s != nil {
		r.XML, r.Restricted = s.Shown().String(), !writesAll(s)
	}
	return r, err
}

// Configuration implements Backend. For limited users it needs the whole CIB, because access lists may depend on the status.
func (l aclBackend) Configuration(ctx context.Context) (api.CIBReply, error) {
	if l.access.limits(api.PeerFrom(ctx)) {
		return l.CIB(ctx, false)
	}
	return l.Backend.Configuration(ctx)
}

// read returns the CIB, and what the user may see of it according to the access lists in the same copy.
func (l aclBackend) read(ctx context.Context, local bool) (api.CIBReply, *cib.CIB, *acl.Sight, error) {
	r, err := l.Backend.CIB(ctx, local)
	if !l.access.limits(api.PeerFrom(ctx)) {
		return r, nil, nil, err
	}
	if err != nil {
		s, refused := l.userView(ctx)
		if s != nil {
			err = redactError(s, err)
		}
		return api.CIBReply{}, nil, nil, cmp.Or(refused, err)
	}
	c, err := cib.ParseCIB([]byte(r.XML))
	if err != nil {
		return api.CIBReply{}, nil, nil, &api.Error{Code: api.CodeSoftware, Message: "this node's CIB cannot be read"}
	}
	s, err := l.viewOf(ctx, c)
	if err != nil {
		return api.CIBReply{}, nil, nil, err
	}
	return r, c, s, nil
}

// proposeTries is how often a change is tried again because another change came first.
const proposeTries = 20

// Propose applies a user's change to the part of the CIB that they see, and commits the difference.
func (l aclBackend) Propose(ctx context.Context, p api.Proposal) (api.ProposeReply, error) {
	if p.Origin == "" || p.Origin == "systoled" { // a client must not appear in the history as the daemon
		p.Origin = "API"
	}
	if !l.access.limits(api.PeerFrom(ctx)) {
		return l.Backend.Propose(ctx, p)
	}
	var reply api.ProposeReply
	for range proposeTries {
		r, c, s, err := l.read(ctx, false)
		if err != nil {
			return api.ProposeReply{}, err
		}
		if s == nil {
			return l.Backend.Propose(ctx, p)
		}
		if err := proposal.CheckSize(p, c.Root()); err != nil {
			return api.ProposeReply{}, err
		}
		q, err := permitted(ctx, s, c, p)
		if err != nil || q.Operations == nil {
			return api.ProposeReply{Code: int(exit.Of(err)), Message: message(err), Version: r.Version, Index: r.Index}, nil
		}
		if reply, err = l.Backend.Propose(ctx, q); err != nil {
			return api.ProposeReply{}, redactError(s, err)
		}
		reply.Message, reply.Output = s.Blot(reply.Message), s.Blot(reply.Output)
		if reply.Code != api.CodeOld || p.ExpectVersion != "" {
			break
		}
	}
	return reply, nil
}

func message(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// permitted turns a user's proposal into one for the whole CIB, or refuses it. The result is valid only for this version of the
// CIB. It has no operations if nothing would change.
func permitted(ctx context.Context, s *acl.Sight, c *cib.CIB, p api.Proposal) (api.Proposal, error) {
	v := c.Version()
	if e := p.ExpectVersion; e != "" && e != v.String() && !strings.HasPrefix(v.String(), e+".") {
		return p, exit.Errorf(exit.Old, "the CIB is at version %s, not %s: read it again and repeat the change", v, e)
	}
	shown, err := cib.FromRoot(s.Shown())
	if err != nil {
		return p, err
	}
	asked := command.Entry{Kind: command.KindCIB, Change: &command.Change{Ops: proposal.Ops(p)}}
	if len(p.Operations) > 1 { // Live cannot be interrupted, so first find out whether the client will wait that long
		if command.Try(ctx.Err, shown, asked); ctx.Err() != nil {
			return p, context.Cause(ctx)
		}
	}
	if live, _, err := command.Live(shown, asked, nil); err == nil { // restrict the operations in the same way as root's
		asked = live
	} else if s.Writes("status") {
		return p, err
	}
	ops, err := command.ParseOps(asked.Change.Ops)
	if err != nil {
		return p, err
	}
	bump := slices.ContainsFunc(ops, func(op cib.Op) bool { return op.Kind == cib.OpBump })
	next, err := shown.Apply(ops, nil, cib.Stamp{})
	if err != nil {
		return p, err
	}
	after, err := s.Change(next.Root())
	if err != nil {
		return p, err
	}
	patch := cib.Diff(c.Root(), after)
	patch.Source, patch.Target = nil, nil
	p.Operations = nil
	if !patch.Empty() {
		p.Operations = []api.CIBOperation{{Op: api.OpPatch, XML: patch.XML().String()}}
	}
	if command.Spares(patch) { // command.Live would drop the patch's status changes, so replace the section
		p.Operations = append(p.Operations, api.CIBOperation{Op: api.OpReplace, Section: "status", XML: after.Child("status").String()})
	}
	if bump {
		if !s.Writes() {
			return p, exit.Errorf(exit.InsufficientPriv, "you are not allowed to increase the CIB version: that requires a role with access to the whole CIB; ask an administrator with root access")
		}
		p.Operations = append(p.Operations, api.CIBOperation{Op: api.OpBump})
	}
	p.ExpectVersion = v.String()
	if cib.Equal(c.Root().Child("status"), after.Child("status")) {
		p.ExpectVersion = fmt.Sprintf("%d.%d", v.AdminEpoch, v.Epoch)
	}
	return p, nil
}

// Status implements Backend. It omits hidden nodes, and redacts hidden names in all texts.
func (l aclBackend) Status(ctx context.Context) (api.Status, error) {
	return withACL(ctx, l, nil, func() (api.Status, error) { return l.Backend.Status(ctx) }, func(s *acl.Sight, out api.Status) (api.Status, error) {
		out.Nodes = slices.DeleteFunc(slices.Clone(out.Nodes), func(n api.NodeStatus) bool { return !seesNode(s, n.Name) })
		for i := range out.Nodes {
			out.Nodes[i].Trouble = s.Blot(out.Nodes[i].Trouble)
		}
		out.DC, out.Warnings, out.ReadOnly = s.Blot(out.DC), hideNamesIn(s, out.Warnings), s.ReadOnly()
		out.Faults = hideNamesIn(s, out.Faults)
		out.Restricted = !writesAll(s)
		if p := out.Pair; p != nil {
			out.Pair = &api.PairStatus{Peer: s.Blot(p.Peer), State: p.State, Sentence: s.Blot(p.Sentence), Trouble: p.Trouble}
		}
		t := &out.Transition
		t.Awaited = slices.Clone(t.Awaited)
		for i := range t.Awaited {
			a := &t.Awaited[i]
			a.Node, a.Resource = s.Blot(a.Node), s.Blot(a.Resource)
		}
		t.HeldBack = slices.Clone(t.HeldBack)
		for i, h := range t.HeldBack {
			t.HeldBack[i].Resource = s.Blot(h.Resource)
		}
		t.Trigger, t.Pending, t.Waiting = s.Blot(t.Trigger), hideNamesIn(s, t.Pending), hideNamesIn(s, t.Waiting)
		return out, nil
	})
}

func seesNode(s *acl.Sight, name string) bool {
	for e := range s.Shown().Path("configuration", "nodes").Each("node") {
		if e.Get("uname") == name {
			return true
		}
	}
	return false
}

func hideNamesIn(s *acl.Sight, texts []string) []string {
	out := slices.Clone(texts)
	for i := range out {
		out[i] = s.Blot(out[i])
	}
	return out
}

func (l aclBackend) Settle(ctx context.Context, timeout time.Duration) (api.Settled, error) {
	return withACL(ctx, l, nil, func() (api.Settled, error) { return l.Backend.Settle(ctx, timeout) }, func(s *acl.Sight, out api.Settled) (api.Settled, error) {
		out.Pending = hideNamesIn(s, out.Pending)
		return out, nil
	})
}

func (l aclBackend) Watch(ctx context.Context, after uint64) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		for e, err := range l.Backend.Watch(ctx, after) {
			s, refused := l.userView(ctx) // roles may change while somebody watches
			switch {
			case refused != nil:
				e, err = api.Event{}, refused
			case s != nil && err != nil:
				err = redactError(s, err)
			case s != nil:
				e.DC = s.Blot(e.DC)
			}
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// UpdateAttr implements Backend. It simulates the change first, to check the user's right to make it.
func (l aclBackend) UpdateAttr(ctx context.Context, u api.AttrUpdate) error {
	_, err := withACL(ctx, l, func(s *acl.Sight) error {
		for _, value := range []string{"a", "b"} { // at least one of them differs from the present value
			change := &command.Attrs{Node: cmp.Or(u.Node, l.access.Node), Changes: []command.AttrChange{{Name: u.Name, Value: value, Set: u.Set}}}
			after, err := simulateEntry(s, func(*cib.CIB) command.Entry { return command.Entry{Kind: command.KindAttrs, Attrs: change} })
			if err == nil {
				err = s.May(after)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}, func() (struct{}, error) { return struct{}{}, l.Backend.UpdateAttr(ctx, u) }, unfiltered)
	return err
}

// simulateEntry returns the CIB as it would be after a log entry, so that the caller can check the user's right to that change.
func simulateEntry(s *acl.Sight, entry func(*cib.CIB) command.Entry) (*cib.Element, error) {
	c, err := cib.FromRoot(s.Whole())
	if err != nil {
		return nil, err
	}
	after, reply := command.Apply(c, entry(c))
	if reply.Code != exit.OK {
		return nil, exit.Errorf(reply.Code, "%s", s.Blot(reply.Msg))
	}
	return after.Root(), nil
}

// withAttrs returns a copy of the CIB that also has these transient attributes.
func withAttrs(c *cib.CIB, all []api.Attr) *cib.CIB {
	for _, a := range all {
		c, _ = command.Apply(c, command.Entry{Kind: command.KindAttrs, Attrs: &command.Attrs{Node: a.Node, Changes: []command.AttrChange{{Name: a.Name, Value: a.Value}}}})
	}
	return c
}

func (l aclBackend) Attrs(ctx context.Context, node, name string) ([]api.Attr, error) {
	return withACL(ctx, l, nil, func() ([]api.Attr, error) { return l.Backend.Attrs(ctx, node, name) }, func(s *acl.Sight, out []api.Attr) ([]api.Attr, error) {
		shown, err := s.Of(withAttrs(l.access.CIB(), out).Root())
		if err != nil {
			return nil, denied(err)
		}
		seen := map[api.Attr]bool{}
		for r := range command.RecordsIn(shown) {
			for name, value := range r.Attributes() {
				seen[api.Attr{Node: r.Name, Name: name, Value: value}] = true
			}
		}
		return slices.DeleteFunc(slices.Clone(out), func(a api.Attr) bool { return !seen[a] }), nil
	})
}

func (l aclBackend) Resource(ctx context.Context, r api.ResourceRequest) (api.ResourceReply, error) {
	if r.Verb == api.ResourceReload { // the agent's answer may quote anything
		return withACL(ctx, l, needsAll("reload a resource", writesAll), func() (api.ResourceReply, error) { return l.Backend.Resource(ctx, r) }, unfiltered)
	}
	return withACL(ctx, l, func(s *acl.Sight) error {
		after, err := simulateEntry(s, func(c *cib.CIB) command.Entry {
			return command.Entry{Kind: command.KindResult, Results: resultsFor(c, r)}
		})
		if err != nil {
			return err
		}
		return s.MayWrite(after)
	}, func() (api.ResourceReply, error) { return l.Backend.Resource(ctx, r) }, unfiltered)
}

// resultsFor invents a failed operation for each resource and node that a request covers. They serve only as a permission test: a
// user who may write these results may also delete the histories.
func resultsFor(c *cib.CIB, r api.ResourceRequest) (out []command.Result) {
	id, _, _ := strings.Cut(r.Resource, ":")
	ids := []string{}
	for _, top := range c.Section("resources").Children() {
		if id != "" && cib.FindID(top, id) == nil {
			continue
		}
		for e := range cib.All(top) {
			if e.Name() == "primitive" && (!r.Force || id == "" || e.ID() == id) {
				ids = append(ids, e.ID())
			}
		}
	}
	if id != "" && !slices.Contains(ids, id) {
		ids = append(ids, id)
	}
	for n := range c.Section("nodes").Each("node") {
		name := n.Get("uname")
		if r.Node != "" && r.Node != name {
			continue
		}
		for _, id := range ids {
			out = append(out, command.Result{Node: name, Call: -1, Resource: id, Operation: "access", RC: int(resources.ErrGeneric), Failure: command.Counted})
		}
	}
	return out
}

func (l aclBackend) Force(ctx context.Context, r api.ForceRequest) (api.ForceReply, error) {
	return withACL(ctx, l, needsAll("run an agent directly (crm_resource --force-start, --validate and the like)", writesAll), func() (api.ForceReply, error) { return l.Backend.Force(ctx, r) }, unfiltered)
}

func (l aclBackend) Agents(ctx context.Context, class, provider string) ([]string, error) {
	return withACL(ctx, l, nil, func() ([]string, error) { return l.Backend.Agents(ctx, class, provider) }, unfiltered)
}

func (l aclBackend) AgentMeta(ctx context.Context, agent string) ([]byte, error) {
	return withACL(ctx, l, nil, func() ([]byte, error) { return l.Backend.AgentMeta(ctx, agent) }, unfiltered)
}

func (l aclBackend) Fence(ctx context.Context, r api.FenceRequest) (api.FenceEvent, error) {
	return withACL(ctx, l, needsAll("fence nodes", writesAll), func() (api.FenceEvent, error) { return l.Backend.Fence(ctx, r) }, unfiltered)
}

func (l aclBackend) ConfirmFence(ctx context.Context, target string) error {
	_, err := withACL(ctx, l, needsAll("confirm that a node is off", writesAll), func() (struct{}, error) { return struct{}{}, l.Backend.ConfirmFence(ctx, target) }, unfiltered)
	return err
}

func (l aclBackend) ForgetFenceHistory(ctx context.Context, target string) error {
	_, err := withACL(ctx, l, needsAll("delete the fencing history", writesAll), func() (struct{}, error) { return struct{}{}, l.Backend.ForgetFenceHistory(ctx, target) }, unfiltered)
	return err
}

func (l aclBackend) FenceHistory(ctx context.Context, target string) ([]api.FenceEvent, error) {
	return withACL(ctx, l, nil, func() ([]api.FenceEvent, error) { return l.Backend.FenceHistory(ctx, target) }, func(s *acl.Sight, out []api.FenceEvent) ([]api.FenceEvent, error) {
		out = slices.DeleteFunc(slices.Clone(out), func(e api.FenceEvent) bool { return !seesNode(s, e.Target) })
		for i := range out {
			e := &out[i]
			e.Delegate, e.Client, e.Origin, e.Reason = s.Blot(e.Delegate), s.Blot(e.Client), s.Blot(e.Origin), s.Blot(e.Reason)
		}
		return out, nil
	})
}

func (l aclBackend) FenceDevices(ctx context.Context, target string) ([]api.FenceDevice, error) {
	return withACL(ctx, l, nil, func() ([]api.FenceDevice, error) { return l.Backend.FenceDevices(ctx, target) }, func(s *acl.Sight, out []api.FenceDevice) ([]api.FenceDevice, error) {
		out = slices.DeleteFunc(slices.Clone(out), func(d api.FenceDevice) bool {
			return cib.FindID(s.Shown().Path("configuration", "resources"), d.Name) == nil
		})
		for i := range out {
			out[i].Agent, out[i].Targets = s.Blot(out[i].Agent), hideNamesIn(s, out[i].Targets)
		}
		return out, nil
	})
}

func (l aclBackend) Timing(ctx context.Context) (api.Timing, error) {
	return withACL(ctx, l, nil, func() (api.Timing, error) { return l.Backend.Timing(ctx) }, unfiltered)
}

func (l aclBackend) History(ctx context.Context) ([]api.Change, error) {
	return withACL(ctx, l, nil, func() ([]api.Change, error) { return l.Backend.History(ctx) }, func(s *acl.Sight, out []api.Change) ([]api.Change, error) {
		out = slices.Clone(out)
		for i := range out {
			out[i].User, out[i].Origin, out[i].Comment = s.Blot(out[i].User), s.Blot(out[i].Origin), s.Blot(out[i].Comment)
		}
		return out, nil
	})
}

func (l aclBackend) HistoryShow(ctx context.Context, version string) (api.CIBReply, error) {
	return withACL(ctx, l, nil, func() (api.CIBReply, error) { return l.Backend.HistoryShow(ctx, version) }, func(s *acl.Sight, out api.CIBReply) (api.CIBReply, error) {
		xml, err := asSeenToday(s, []byte(out.XML))
		out.XML = string(xml)
		return out, err
	})
}

func (l aclBackend) Input(ctx context.Context, name string) ([]byte, error) {
	return withACL(ctx, l, nil, func() ([]byte, error) { return l.Backend.Input(ctx, name) }, asSeenToday)
}

// asSeenToday removes from an old CIB, or an old configuration, what the user may not see today.
func asSeenToday(s *acl.Sight, doc []byte) ([]byte, error) {
	root, err := cib.Parse(doc)
	if err != nil {
		return nil, &api.Error{Code: api.CodeSoftware, Message: "the saved document cannot be read"}
	}
	onlyConfiguration := root.Name() == "configuration"
	if onlyConfiguration {
		root = cib.New("cib").Append(root)
	}
	shown, err := s.Of(root)
	if err != nil {
		return nil, denied(err)
	}
	if onlyConfiguration {
		shown = shown.Child("configuration")
	}
	return []byte(shown.String()), nil
}

func (l aclBackend) Inputs(ctx context.Context) ([]api.InputFile, error) {
	return withACL(ctx, l, nil, func() ([]api.InputFile, error) { return l.Backend.Inputs(ctx) }, unfiltered)
}

func (l aclBackend) TransitionGraph(ctx context.Context) ([]byte, error) {
	return withACL(ctx, l, needsAll("see a transition with all its parameters", readsAll), func() ([]byte, error) { return l.Backend.TransitionGraph(ctx) }, unfiltered)
}
