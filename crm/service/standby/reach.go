package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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

// takesDatagrams says whether a port is asked over UDP.
func (d doors) takesDatagrams(port uint16) bool {
	spec := d.checks[port]
	return d.servesDNS(port) || saysMore(spec) && spec.Kind.SendsDatagrams()
}

func (d doors) servesDNS(port uint16) bool { return port == dnsPort && slices.Contains(d.udp, port) }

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
	f = in.judgeReach(ctx, f, &known, open, replies)
	in.checker.reached[d.Resource] = known
	unasked := slices.DeleteFunc(slices.Clone(open.udp), open.takesDatagrams)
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
	ctx context.Context, f readiness.Finding, known *reached, open doors, replies []readiness.Reply,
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
		return f.With(readiness.NotChecked, fmt.Sprintf("%s does not answer %s, perhaps because of a firewall (%s)",
			known.address, in.Node, readiness.Refusals(replies)))
	case in.othersGetThrough(ctx, f, open.silentPorts(known.ways, replies)):
		*known = reached{address: known.address}
		return f.With(readiness.NotChecked,
			fmt.Sprintf("%s takes other clients, but not %s, perhaps because of a firewall", known.address, in.Node))
	}
	return f.With(readiness.Faulty,
		fmt.Sprintf("Asked from %s, %s no longer answers (%s)", in.Node, known.address, readiness.Refusals(replies)))
}

// silentPorts are those that a firewall may be hiding. One that accepts a connection and then fails is not hidden.
func (d doors) silentPorts(known readiness.Reach, replies []readiness.Reply) (ports footprint.Ports) {
	if known != nil {
		replies = known.Lost(replies)
	}
	for _, r := range replies {
		switch {
		case d.takesDatagrams(r.Port):
			ports.UDP = append(ports.UDP, r.Port)
		case !r.Connects():
			ports.TCP = append(ports.TCP, r.Port)
		}
	}
	return ports
}

// visitorsQuestion asks the holder of a virtual IP whether some of its ports answer other hosts.
type visitorsQuestion struct {
	Resource string
	Ports    footprint.Ports
}

func (in *inspector) othersGetThrough(ctx context.Context, f readiness.Finding, ports footprint.Ports) bool {
	if ports.TCP == nil && ports.UDP == nil {
		return false
	}
	gets, err := ask(ctx, in.checker, f.Peer, visitorsPath, in.checker.getsVisitors, visitorsQuestion{f.Resource, ports})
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
		if wrong == nil && spec.AsksTarget() && (f.Ports == nil || slices.Contains(f.Ports, port)) {
			open.checks[port] = spec
		}
	}
	for port, spec := range open.checks {
		if spec.Kind == check.TCP { // a forwarded port has no socket
			open.tcp = append(open.tcp, port)
		}
	}
	return open, err
}

// saysMore is false for a check that only connects, or that takes silence for an answer.
func saysMore(spec check.Spec) bool {
	return spec.Kind != "" && spec.Kind != check.TCP && (spec.Kind != check.UDP || !spec.Expect.Empty())
}

func (in *inspector) askAll(ctx context.Context, f readiness.Front, open doors) ([]readiness.Reply, error) {
	ports := slices.Clone(open.tcp)
	for port, spec := range open.checks {
		if saysMore(spec) {
			ports = append(ports, port)
		}
	}
	if open.servesDNS(dnsPort) {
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

// askPort tries each way that applies, from the weakest to the best.
func (in *inspector) askPort(ctx context.Context, f readiness.Front, port uint16, open doors) readiness.Reply {
	spec, isChecked := open.checks[port]
	r, at := readiness.Reply{Port: port, Main: isChecked || open.servesDNS(port)}, netip.AddrPortFrom(f.Address, port)
	passes := func(way readiness.Way, err error) bool {
		if r.Tried = way; err != nil {
			r.Refusal = err.Error()
			return false
		}
		r.Passed, r.Refusal = way, ""
		return true
	}
	noteSender := func(sender netip.Addr, err error) error {
		if err == nil && sender != f.Address {
			r.Sender = sender
			return errors.New("the answer comes from another address")
		}
		return err
	}
	if slices.Contains(open.tcp, port) {
		passes(readiness.ByConnect, client.Touch(ctx, at))
	}
	if open.servesDNS(port) && !passes(readiness.ByQuery, noteSender(client.Query(ctx, at))) {
		return r // a check over TCP would hide that
	}
	switch {
	case !saysMore(spec) || passes(readiness.ByOwnCheck, probe.Once(ctx, spec, at)):
	case spec.Kind == check.DNS:
		_ = noteSender(client.Query(ctx, at)) // only the sender is news
	case spec.Kind == check.UDP:
		_ = noteSender(client.Exchange(ctx, at, spec.Send, spec.Expect.Match))
	}
	return r
}

// visitorsWithin is how long the holder of a virtual IP waits for a new client.
const visitorsWithin = 3 * time.Second

func (c *Checker) getsVisitors(ctx context.Context, q visitorsQuestion) (bool, error) {
	f, err := c.passing().front(q.Resource)
	if err != nil {
		return false, err
	}
	return footprint.AnswersOthers(ctx, f.Address, q.Ports, visitorsWithin)
}
