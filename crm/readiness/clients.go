package readiness

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/api/problem"
	"systole/crm/view/lists"
	"systole/resources/servers"
)

// This file judges the probes of a virtual IP: whether clients are served now, and whether they would be on a standby. The probes
// are sent by crm/service/standby from another node, the prober. A director is an LVS load balancer.

// Certainty is how sure it is that clients use a port.
type Certainty uint8

const (
	Possible Certainty = iota // some program listens there
	Likely                    // the listener is a resource tied to the address, or a well-known server
	Declared                  // the configuration names it
)

// Port is a client port of a virtual IP.
type Port struct {
	Number    uint16
	UDP       bool
	Certainty Certainty
	// Server is the kind of what listens there; "" if that is not known.
	Server servers.Kind
	// Listens is true if the address's node has a socket for the port. Forwarded is true if a director forwards the port.
	Listens, Forwarded bool
	// ChecksFrontPage reports that this director requests the front page of its real servers, so another node may too.
	ChecksFrontPage bool `json:",omitempty"`
	// RealServersAreAsked reports that this director sends real requests to its real servers. Program is the name of what listens.
	// Only the address's own node needs the two.
	RealServersAreAsked bool   `json:"-"`
	Program             string `json:"-"`
	// AnswersBypass reports that the real servers answer the clients directly, and not through this director.
	AnswersBypass bool `json:"-"`
	// Listened is true if Listens was true in an earlier round of probes.
	Listened bool
	// Answered is true if the port has answered the prober before. That survives a move.
	Answered bool
	// Visited is true if real clients have used the port since the last time that it answered the prober.
	Visited bool
}

// String is "port 80" or "UDP port 53".
func (p Port) String() string {
	if p.UDP {
		return fmt.Sprint("UDP port ", p.Number)
	}
	return fmt.Sprint("port ", p.Number)
}

// IsWeb reports whether the port is one of the two that browsers use.
func (p Port) IsWeb() bool { return p.Number == 80 || p.Number == 443 }

// Rule is the port as firewalls write it: "80/tcp".
func (p Port) Rule() string {
	if p.UDP {
		return fmt.Sprint(p.Number, "/udp")
	}
	return fmt.Sprint(p.Number, "/tcp")
}

// Outcome is the result of one handshake or query.
type Outcome string

// The outcomes. The zero value is that of a port that cannot be asked.
const (
	Accepted Outcome = "accepted"
	Refused  Outcome = "refused"  // by a reset, so no firewall was in the way
	Dropped  Outcome = "dropped"  // by silence, or by an ICMP error
	Deferred Outcome = "deferred" // nothing was sent yet, because the firewall counts connections
)

// Reply is the result of one probe of a port.
type Reply struct {
	Outcome Outcome
	Error   string
	// Sender is valid if a datagram was answered from another address.
	Sender netip.Addr
}

// Failed reports whether the probe was refused or dropped.
func (r Reply) Failed() bool { return r.Outcome == Refused || r.Outcome == Dropped }

// Observation is all that one round has seen of a port.
type Observation struct {
	Port
	// Remote is the reply that the prober got. Local is the reply that the address's own node got; that node probes only if the
	// remote probe has failed or could not be sent.
	Remote, Local Reply
	// Clients is true if the port was seen to answer hosts other than the prober in this round.
	Clients bool
	// OpenCommand would open it in the firewall of its node; "" unless it fails and a known firewall is active.
	OpenCommand string
}

// Serves reports whether the port was seen to answer.
func (a Address) Serves(o Observation) bool {
	return o.Remote.Outcome == Accepted || o.Clients || a.Prober == "" && o.Local.Outcome == Accepted
}

// fails reports whether a port is down for clients. A port that has had real clients and blocks only the prober is not down.
func (a Address) fails(o Observation) bool {
	return !a.Serves(o) && (o.Local.Failed() || o.Remote.Failed() && !o.Visited)
}

// Judge returns the [Reachable] finding for the probes of one round. A failing port is a fault if clients are known or
// likely to use it, and an outage if that is certain. openStandby is a node that would take the clients, or "".
// An open port does not prove that clients are served, so package pages has the last word.
func (a Address) Judge(seen []Observation, openStandby string) Finding {
	f := Finding{Key: Key{Reachable, a.Resource}, Node: a.Node, Peer: a.Prober, Pages: PageStates{}}
	served := lists.Filter(seen, a.Serves)
	servesClients := slices.ContainsFunc(served, func(o Observation) bool { return o.Certainty >= Likely })
	// If no likely client port works, any guessed one that fails may be the service's main port.
	likelyTheService := func(o Observation) bool { return o.Certainty == Likely && !servesClients }
	faults := lists.Filter(seen, func(o Observation) bool {
		return a.fails(o) && (o.Certainty == Declared || o.Answered || o.Visited || likelyTheService(o))
	})
	isOutage := func(o Observation) bool {
		usedToWork := o.Answered || o.Visited
		serverIsGone := (o.Certainty == Declared || o.Listened) && o.Local.Outcome == Refused
		isLostWebPort := o.IsWeb() && o.Local.Outcome == Refused // neither stands in for the other
		clientsNeedIt := o.Certainty == Declared || served == nil || likelyTheService(o) || isLostWebPort
		return (usedToWork || serverIsGone) && clientsNeedIt
	}
	misaddressed := lists.Filter(seen, func(o Observation) bool { return o.Remote.Sender.IsValid() })
	for _, o := range seen {
		if a.Serves(o) {
			f.Pages[o.String()] = PageServed
		} else if a.fails(o) && isOutage(o) {
			f.Pages[o.String()] = PageFailed
		}
	}
	unconfirmed := lists.Filter(seen, func(o Observation) bool { return !a.Serves(o) || o.Remote.Failed() })
	switch {
	case misaddressed != nil:
		o := misaddressed[0]
		return f.With(Misaddressed, fmt.Sprintf("A query to %s is answered from %s", netip.AddrPortFrom(a.Address, o.Number), o.Remote.Sender))
	case slices.ContainsFunc(faults, isOutage):
		return a.withRemedy(f, faults, openStandby).With(Faulty, a.describe(faults))
	case faults != nil:
		return a.withRemedy(f, faults, "").With(Unreached, a.describe(faults))
	case slices.ContainsFunc(seen, func(o Observation) bool { return o.Remote.Outcome == Deferred }):
		return f.With(Unanswered, "the firewall on "+a.Node+" limits connections, so not all ports have been asked yet")
	case seen == nil:
		return f.With(NotChecked, "no client port of "+a.Address.String()+" is known")
	case served == nil:
		return f.With(NotChecked, a.describe(unconfirmed))
	}
	answered := lists.Filter(served, func(o Observation) bool { return !o.Remote.Failed() })
	text := ""
	if answered != nil {
		text = fmt.Sprintf("%s reaches %s %s", cmp.Or(a.Prober, a.Node), a.Address, join(answered, ", ", Observation.String))
	}
	if unconfirmed != nil {
		return f.With(Noted, strings.TrimPrefix(text+"; "+a.describe(unconfirmed), "; "))
	}
	return f.With(Passed, text)
}

func (a Address) describe(ports []Observation) string {
	return join(ports, "; ", func(o Observation) string {
		at := fmt.Sprint(a.Address, " ", o.Port)
		switch {
		case o.Clients || o.Visited && !o.Local.Failed():
			return fmt.Sprintf("%s takes other clients, but not %s", at, a.Prober)
		case o.Local.Failed():
			return fmt.Sprintf("%s does not answer on %s itself (%s)", at, a.Node, o.Local.Error)
		case o.Remote.Failed():
			return fmt.Sprintf("%s on %s does not answer %s (%s), and no other client was seen", at, a.Node, a.Prober, o.Remote.Error)
		}
		return at + " cannot be asked" + strings.TrimSuffix(" ("+o.Remote.Error+")", " ()")
	})
}

// withRemedy adds the advice for the failing ports to f. It suggests a move only if openStandby is set. Switching the check off
// is mentioned in the text, but is never the suggested Command.
func (a Address) withRemedy(f Finding, faults []Observation, openStandby string) Finding {
	o, disableCommand := faults[0], "crm resource meta "+a.Resource+" set "+ClientPorts+" none"
	var closed []Port
	var commands []string
	for _, fault := range lists.Filter(faults, func(o Observation) bool { return o.Local.Outcome != Refused }) {
		closed = append(closed, fault.Port)
		if fault.OpenCommand != "" {
			commands = append(commands, fault.OpenCommand)
		}
	}
	f.Remedy = fmt.Sprintf("%s, and check that the network sends %s there.", openPorts(closed, a.Node), a.Address)
	switch {
	case o.Local.Outcome == Refused:
		f.Remedy = fmt.Sprintf("Make the server on %s listen on all addresses. If clients use other ports, list them in place of \"none\" in %q.", a.Node, disableCommand)
		return f
	case o.Forwarded && o.Remote.Outcome == Refused: // a director refuses when all its real servers are down
		f.Command = "crm lvs status"
		f.Remedy = fmt.Sprintf("Run %q, and repair the real servers that are down. If they are up, open %s in the firewall on %s.", f.Command, o.Port, a.Node)
	case o.Forwarded: // an open port is not enough on a director
		f.Command = "crm lvs doctor"
		f.Remedy = fmt.Sprintf("Run %q, which prints the firewall rules that a director needs. If it finds the port closed: %s",
			f.Command, f.Remedy)
	case o.OpenCommand != "":
		f.Command = strings.Join(commands, " && ")
		f.Remedy = fmt.Sprintf("If the firewall on %s should admit anybody to %s, run %q. If it does, check that the network sends %s there.",
			a.Node, join(closed, " and ", Port.String), f.Command, a.Address)
	case openStandby != "" && !a.Checks[o.Number].Primary:
		f.Command = "crm resource move " + a.Resource + " " + openStandby
		f.Remedy += fmt.Sprintf(" The port is open on %s, so %q may serve the clients meanwhile.", openStandby, f.Command)
	}
	if a.Prober != "" {
		f.Remedy += fmt.Sprintf(" If only %s is shut out, %q ends this check.", a.Prober, disableCommand)
	}
	return f
}

func openPorts(ports []Port, node string) string {
	return fmt.Sprintf(`Open %s in the firewall on %s ("ufw allow %s", or "firewall-cmd --add-port=%s" with and without --permanent)`,
		join(ports, " and ", Port.String), node, join(ports, " && ufw allow ", Port.Rule), join(ports, " --add-port=", Port.Rule))
}

// StandbyObservation is what has been seen of a client port on a standby.
type StandbyObservation struct {
	Port
	// Reply is that of the standby's own address.
	Reply Reply
	// Bound are the addresses at which the standby listens on the port. CoversAddress and CoversOwn report whether one
	// of them covers the virtual IP, and the standby's own address.
	Bound                    []netip.Addr
	CoversAddress, CoversOwn bool
	// Fault describes how a request that has worked before fails there.
	Fault string
	// OpenCommand would open it in the standby's firewall; "" unless it is closed and a known firewall is active.
	OpenCommand string `json:"-"`
}

// IsClosed reports whether a firewall is in the way. It is, too, if the port is refused despite a listener.
func (o StandbyObservation) IsClosed() bool {
	return o.Reply.Outcome == Dropped || o.Reply.Outcome == Refused && o.CoversOwn
}

// JudgeStandby returns the [Ports] finding for one standby: whether its firewall and servers would take the clients.
func (a Address) JudgeStandby(s Standby, seen []StandbyObservation) Finding {
	f := Finding{Key: Key{Ports, a.Resource}, Node: a.Node, Peer: s.Node, Command: "crm cluster drill " + a.Resource, Pages: PageStates{}}
	var faults []string
	var closed []Port
	var openCommands []string
	serverIsBroken := false
	addFault := func(remedy, format string, args ...any) {
		faults = append(faults, fmt.Sprintf(format, args...))
		f.Remedy = cmp.Or(f.Remedy, remedy)
	}
	for _, o := range seen {
		listenEverywhere := "Make the server on " + s.Node + " listen on all addresses"
		switch {
		case o.Reply.Outcome == Deferred:
			return f.With(Unanswered, "the firewall on "+s.Node+" limits connections, so not all ports have been asked yet")
		case o.IsClosed():
			closed = append(closed, o.Port)
			if o.OpenCommand != "" {
				openCommands = append(openCommands, o.OpenCommand)
			}
			addFault("", "the firewall on %s closes %s to %s", s.Node, o.Port, a.Node)
		case !s.Warm || !o.Listens || o.Forwarded: // no server is expected to listen on the standby yet
		case o.Bound == nil:
			serverIsBroken = true
			if o.Certainty == Declared { // a script may start a guessed server with the address
				f.Pages[o.String()] = PageFailed
			}
			addFault("Start the server on "+s.Node, "nothing listens at %s on %s", o.Port, s.Node)
		case !o.CoversAddress:
			addFault(listenEverywhere, "%s on %s is open only at %s", o.Port, s.Node, join(o.Bound, " and ", netip.Addr.String))
		case o.Fault != "":
			serverIsBroken = true
			addFault("Repair the server on "+s.Node, "%s on %s %s", o.Port, s.Node, o.Fault)
		}
	}
	f = f.With(Faulty, strings.Join(faults, "; "))
	if faults == nil || strings.Contains(a.Cleared, f.Detail) {
		return f.With(Passed, "")
	}
	if closed != nil {
		f.Remedy = strings.TrimSuffix(openPorts(closed, s.Node)+". "+f.Remedy, ". ")
	}
	if serverIsBroken { // a drill would send the clients to that server
		f.Command = "crm health --check"
		f.Remedy += fmt.Sprintf(`, then run %q. If clients do not use that port, list theirs in place of "none" in "crm resource meta %s set %s none".`,
			f.Command, a.Resource, ClientPorts)
		return f
	}
	f.Remedy += fmt.Sprintf(`. If clients would be served all the same, prove it with %q, or run "crm resource meta %s set %s none".`,
		f.Command, a.Resource, ClientPorts)
	if openCommands != nil { // a drill would send the clients to the closed ports
		f.Command = strings.Join(openCommands, " && ")
	}
	return f
}

// WithoutSync turns a [Ports] finding into the fault that the standby receives no IPVS sync messages at a multicast group.
func (f Finding) WithoutSync(group netip.AddrPort) Finding {
	f.Command = "crm lvs doctor"
	f.Remedy = fmt.Sprintf("%s, and check that the firewall on %s lets it out, and that the network delivers multicast for %s.",
		openPorts([]Port{{Number: group.Port(), UDP: true}}, f.Peer), f.Node, group.Addr())
	return f.With(Unsynced, fmt.Sprintf("%s gets no copy of the connection table: test messages from %s to %s do not arrive",
		f.Peer, f.Node, group))
}

// clientProblem completes the problem of a fault that concerns the clients of an address.
func (f Finding) clientProblem(p problem.Problem) problem.Problem {
	p.Resources, p.Remedy, p.Command = []string{f.Resource}, f.Remedy, cmp.Or(f.Command, p.Command)
	switch {
	case f.Verdict == Unsynced:
		p.Summary = fmt.Sprintf("A failover of %s to %s would break its open connections", f.Resource, f.Peer)
		p.Nodes, p.ActOn = []string{f.Peer}, f.Peer
	case f.Check == Ports:
		p.Summary = fmt.Sprintf("%s may serve no clients after a failover to %s", f.Resource, f.Peer)
		p.Nodes, p.ActOn, p.Cause = []string{f.Peer}, f.Peer, "It seems that "+p.Cause
	case f.Check == Duplicate:
		p.Summary = fmt.Sprintf("Another machine than %s answers for the address of %s", f.Node, f.Resource)
		p.Remedy = strings.TrimSpace("Remove the address from that machine, and from its network configuration. " + f.Remedy)
	case f.Check == Certificate:
		p.Summary, p.Remedy = "A certificate of "+f.Resource+" needs to be renewed", cmp.Or(f.Remedy, "Renew it, reload the server on "+f.Node+`, and run "crm cluster copy" there.`)
		if f.Verdict == Faulty {
			p.Severity, p.Summary = problem.Critical, "Clients reject the certificate of "+f.Resource
		}
	case f.Verdict == Misaddressed:
		p.Severity, p.Summary = problem.Critical, fmt.Sprintf("The server behind %s on %s answers UDP from the wrong address", f.Resource, f.Node)
		p.Cause += " Clients discard such answers."
		p.Remedy = "Make the server answer from the address that was asked (Unbound: interface-automatic: yes), or bind it to the virtual IP."
	case f.AnswerHasChanged:
		p.Kind, p.Summary = problem.Unreachable, fmt.Sprintf("The answer of %s has changed on %s", f.Resource, f.Node)
	case f.Verdict == Unreached:
		p.Kind, p.Summary = problem.Unreachable, fmt.Sprintf("%s may not serve clients on %s", f.Resource, f.Node)
	default:
		p.Severity, p.Summary = problem.Critical, fmt.Sprintf("%s does not answer clients on %s", f.Resource, f.Node)
	}
	return p
}

func join[T any](all []T, separator string, text func(T) string) string {
	var texts []string
	for _, one := range all {
		texts = append(texts, text(one))
	}
	return strings.Join(texts, separator)
}
