package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/agents/check"
	"systole/agents/check/probe"
	"systole/agents/client"
	"systole/agents/footprint"
	"systole/crm/problem"
	"systole/crm/view/readiness"
)

// This file asks the virtual IPs of other nodes in every round, and reports one that has stopped answering. It moves nothing.

const dnsPort = 53

// reached is what this node remembers of one virtual IP.
type reached struct {
	address netip.Addr
	ways    readiness.Reach
}

// doors are the ports of a virtual IP, as its holder knows them.
type doors struct {
	tcp, udp []uint16
	// checks are the servers' own, by port.
	checks map[uint16]check.Spec
}

func (in *inspector) checkReach(ctx context.Context, d readiness.Duty) readiness.Finding {
	ctx, cancel := context.WithTimeout(ctx, 2*visitWithin)
	defer cancel()
	f := readiness.Finding{Key: d.Key, Node: in.Node, Peer: d.Peer}
	front, err := in.front(d.Resource)
	if err != nil {
		return f.With(readiness.Passed, "") // it has stopped during the round
	}
	open, err := in.doorsOf(ctx, front)
	if err != nil {
		return in.unasked(f, err)
	}
	known := in.checker.reached[d.Resource]
	if known.address != front.Address {
		known = reached{address: front.Address}
	}
	if front.Ports == nil {
		open.tcp = append(open.tcp, known.ways.Ports()...) // a server that has died has no ports
	}
	replies, err := in.askAll(ctx, front, open)
	if err != nil {
		return in.unasked(f, err)
	}
	f = in.judgeReach(ctx, f, &known, replies)
	in.checker.reached[d.Resource] = known
	unasked := slices.DeleteFunc(open.udp, func(port uint16) bool {
		return port == dnsPort || open.checks[port].Kind.SendsDatagrams()
	})
	halfOpen := slices.DeleteFunc(replies, func(r readiness.Reply) bool { return !r.FallsShort() })
	switch {
	case f.Verdict != readiness.Passed:
	case len(halfOpen) > 0:
		return f.With(readiness.NotChecked, fmt.Sprintf("%s accepts connections, but does not answer %s (%s)",
			front.Address, in.Node, readiness.Refusals(halfOpen)))
	case len(unasked) > 0:
		return f.With(readiness.NotChecked, "it cannot be asked as a client on "+udpPortList(unasked))
	}
	return f
}

// udpPortList is "UDP port 123, UDP port 443".
func udpPortList(ports []uint16) string {
	var words []string
	for _, port := range ports {
		words = append(words, fmt.Sprint("UDP port ", port))
	}
	return strings.Join(words, ", ")
}

// unasked keeps an open problem open.
func (in *inspector) unasked(f readiness.Finding, err error) readiness.Finding {
	if in.failing(f.Key) {
		return f.With(readiness.Unanswered, err.Error())
	}
	return f.With(readiness.NotChecked, "it cannot be asked as a client: "+err.Error())
}

func (in *inspector) judgeReach(
	ctx context.Context, f readiness.Finding, known *reached, replies []readiness.Reply,
) readiness.Finding {
	wasOpen := slices.ContainsFunc(in.checker.Problems(), func(p problem.Problem) bool {
		return p.Kind == problem.Unanswered && p.Subject == f.Resource
	})
	misaddressed := slices.IndexFunc(replies, func(r readiness.Reply) bool { return r.Sender.IsValid() })
	switch {
	case misaddressed >= 0:
		r := replies[misaddressed]
		return f.With(readiness.Misaddressed,
			fmt.Sprintf("A query to %s is answered from %s", netip.AddrPortFrom(known.address, r.Port), r.Sender))
	case len(replies) == 0 || known.ways.Answered(replies):
		*known = reached{address: known.address, ways: known.ways.After(replies)}
		return f.With(readiness.Passed, "")
	case known.ways == nil && !wasOpen:
		return f.With(readiness.NotChecked, fmt.Sprintf("%s has never answered %s, perhaps because of a firewall (%s)",
			known.address, in.Node, readiness.Refusals(replies)))
	case !slices.ContainsFunc(replies, readiness.Reply.Connects) && in.othersGetThrough(ctx, f):
		*known = reached{address: known.address}
		return f.With(readiness.NotChecked,
			fmt.Sprintf("%s takes other clients, but not %s, perhaps because of a firewall", known.address, in.Node))
	}
	return f.With(readiness.Faulty,
		fmt.Sprintf("Asked from %s, %s no longer answers (%s)", in.Node, known.address, readiness.Refusals(replies)))
}

// othersGetThrough says whether the holder gets new clients.
func (in *inspector) othersGetThrough(ctx context.Context, f readiness.Finding) bool {
	gets, err := ask(ctx, in.checker, f.Peer, visitorsPath, in.checker.getsVisitors, f.Resource)
	return gets && err == nil
}

func (in *inspector) doorsOf(ctx context.Context, f readiness.Front) (open doors, _ error) {
	ports, err := ask(ctx, in.checker, f.Node, portsPath, in.checker.ports, f.Resource)
	for _, p := range ports {
		open.tcp = append(open.tcp, p.Number)
	}
	open.udp, _ = ask(ctx, in.checker, f.Node, udpPortsPath, in.checker.udpPorts, f.Resource) // releases up to 1.2.0 name none
	open.checks = map[uint16]check.Spec{}
	for port, text := range in.cluster.OwnChecks(f) {
		spec, wrong := check.Parse(text)
		port = cmp.Or(spec.Port, port)
		if wrong == nil && saysMore(spec) && (f.Ports == nil || slices.Contains(f.Ports, port)) {
			open.checks[port] = spec
		}
	}
	return open, err
}

// saysMore is false for a check that another node cannot run, or that only connects.
func saysMore(spec check.Spec) bool { return spec.AsksTarget() && spec.Kind != check.TCP }

func (in *inspector) askAll(ctx context.Context, f readiness.Front, open doors) ([]readiness.Reply, error) {
	ports := slices.AppendSeq(slices.Clone(open.tcp), maps.Keys(open.checks))
	if slices.Contains(open.udp, dnsPort) {
		ports = append(ports, dnsPort)
	}
	ports = slices.Compact(slices.Sorted(slices.Values(ports)))
	replies, errs := make([]readiness.Reply, len(ports)), make([]error, len(ports))
	var all sync.WaitGroup
	for i, port := range ports {
		all.Go(func() {
			if client.IsLocal(f.Address) {
				replies[i], errs[i] = knockAt(ctx, f.Address, port)
			} else {
				replies[i] = in.askPort(ctx, f, port, open)
			}
		})
	}
	all.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return nil, fmt.Errorf("%s has that address too, and %w", in.Node, errs[i])
	}
	return replies, ctx.Err()
}

// knockAt is for a real server, which has the address itself.
func knockAt(ctx context.Context, address netip.Addr, port uint16) (readiness.Reply, error) {
	a, err := client.Knock(ctx, address, port)
	r := readiness.Reply{Port: port, Tried: readiness.ByConnect, Refusal: a.Refusal}
	if a.Refusal == "" {
		r.Passed = readiness.ByConnect
	}
	return r, err
}

var errOtherSender = errors.New("the answer comes from another address")

// askPort tries each way that applies, from the weakest to the best.
func (in *inspector) askPort(ctx context.Context, f readiness.Front, port uint16, open doors) readiness.Reply {
	r, at := readiness.Reply{Port: port}, netip.AddrPortFrom(f.Address, port)
	note := func(way readiness.Way, err error) {
		r.Tried = way
		switch {
		case err == nil:
			r.Passed, r.Refusal = way, ""
		case r.Refusal == "":
			r.Refusal = err.Error()
		}
	}
	if slices.Contains(open.tcp, port) {
		note(readiness.ByConnect, client.Touch(ctx, at))
	}
	if port == dnsPort && slices.Contains(open.udp, port) {
		sender, err := client.Query(ctx, at)
		if err == nil && sender != f.Address {
			r.Sender, err = sender, errOtherSender
		}
		if note(readiness.ByQuery, err); err != nil {
			return r // a check over TCP would hide that
		}
	}
	if spec, has := open.checks[port]; has {
		note(readiness.ByOwnCheck, probe.Once(ctx, spec, at))
	}
	return r
}

// udpPorts are those of the servers behind a virtual IP of this node, and DNS whoever serves it.
func (c *Checker) udpPorts(_ context.Context, resource string) (ports []uint16, _ error) {
	in := c.passing()
	f, err := in.front(resource)
	if err != nil {
		return nil, err
	}
	tenants := in.cluster.Tenants(in.Node)
	for _, l := range footprint.UDPListeners() {
		s := socketOf(l, f, tenants)
		listed := f.Ports == nil || slices.Contains(f.Ports, s.Number)
		served := s.owner == behindAddress && isTenant(l, tenants) || s.Number == dnsPort && s.owner != somethingElse
		if listed && served && l.Blocks(netip.AddrPortFrom(f.Address, s.Number)) {
			ports = append(ports, s.Number)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ports))), nil
}

// isTenant is false for a time server, for example, which binds each address of the machine.
func isTenant(l footprint.Listener, tenants []readiness.Tenant) bool {
	return slices.ContainsFunc(tenants, func(t readiness.Tenant) bool { return l.Of(t.Resource, t.Agent) })
}

// visitorsWithin is how long the holder of a virtual IP waits for a new client.
const visitorsWithin = 3 * time.Second

func (c *Checker) getsVisitors(ctx context.Context, resource string) (bool, error) {
	f, err := c.passing().front(resource)
	if err != nil {
		return false, err
	}
	return footprint.GetsVisitors(ctx, f.Address, visitorsWithin)
}
