package connsync

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"systole/agents/ipvs/table"
)

// This file hands a whole IPVS connection table from the active director (load balancer) to a standby, so that open
// connections survive a move of the virtual IP. The kernel's own sync daemon reports a connection only now and then, as
// its packets pass. So this file reads the table, and writes messages in that daemon's format, which the standby's
// kernel (its "backup daemon") accepts like any others.
//
// Besides connections, the table has persistence templates: entries that tie a client's address to one real server.

const (
	// tableRequest is the text of a request. The socket also carries node names, which cannot have spaces.
	tableRequest = "send the table"
	// requestTries is how often a request is sent, because nothing confirms it.
	requestTries = 3
	// answerEvery is the least time between two answers, each of which reads the whole table.
	answerEvery = time.Second

	// maxMessage is the smallest size that a backup daemon can be set to accept.
	maxMessage = 1024
	// burst is a third of the messages that fit the backup daemon's socket buffer.
	burst = 32
)

// Pace is the pause after each burst of messages. A busy receiver loses those that come too fast.
type Pace time.Duration

// The paces.
const (
	Hurried Pace = Pace(2 * time.Millisecond)  // while clients wait: about 400,000 connections a second
	Careful Pace = Pace(50 * time.Millisecond) // about 18,000
)

// RequestTable asks the active director for its connections.
func (s *Socket) RequestTable() {
	for range requestTries {
		const connectionCount = 0 // a request carries text instead
		if s.write(connectionCount, []byte(tableRequest)) != nil {
			return
		}
		time.Sleep(sendEvery)
	}
}

// OnRequest calls answer after each series of requests, until the socket is closed.
func (s *Socket) OnRequest(answer func()) {
	var answered time.Time
	for s.await(tableRequest) {
		if time.Since(answered) >= answerEvery {
			answered = time.Now()
			answer()
		}
	}
}

// SendTable sends those connections and persistence templates that belong to the services. It reorders connections.
func (s *Socket) SendTable(connections []table.Connection, services []table.Entry, pace Pace) error {
	// The kernel's daemon has not sent the newest yet, and the first messages are the least likely to be lost.
	sortNewestFirst(connections)
	routes := routesOf(services)
	var entries [][]byte
	for _, c := range connections {
		if entry := routes.encode(c); entry != nil {
			entries = append(entries, entry)
		}
	}
	for sent := 1; len(entries) > 0; sent++ {
		body, count := fillMessage(entries)
		if err := s.write(count, body); err != nil {
			return err
		}
		entries = entries[count:]
		if sent%burst == 0 {
			time.Sleep(time.Duration(pace))
		}
	}
	return nil
}

// fillMessage returns the body of one message, with as many of the first entries as fit.
func fillMessage(entries [][]byte) (body []byte, count int) {
	for _, entry := range entries {
		if headerSize+len(body)+len(entry) > maxMessage {
			break
		}
		body = append(body, entry...)
		count++
	}
	return body, count
}

// sortNewestFirst sorts by the time since the last packet. Each packet resets a connection's timer to the timeout of
// its state, so that time is the timeout minus what is left. The longest timer in a state stands in for the timeout.
func sortNewestFirst(connections []table.Connection) {
	timeouts := map[string]time.Duration{}
	for _, c := range connections {
		timeouts[c.State] = max(timeouts[c.State], c.Expires)
	}
	slices.SortFunc(connections, func(a, b table.Connection) int {
		return cmp.Compare(timeouts[a.State]-a.Expires, timeouts[b.State]-b.Expires)
	})
}

// route is a way to a real server: a service, and its forwarding method. A message needs that method, and the service's
// firewall mark and persistence timeout, but the kernel's list of connections shows none of them.
type route struct {
	service table.Service
	forward table.Forward
}

// routes has the routes to each real server. Those of the services that match more connections come later.
type routes map[netip.Addr][]route

func routesOf(services []table.Entry) routes {
	all := routes{}
	narrowestFirst := func(a, b table.Entry) int { return cmp.Compare(breadth(a.Key), breadth(b.Key)) }
	for _, e := range slices.SortedStableFunc(slices.Values(services), narrowestFirst) {
		for _, server := range e.Servers {
			all[server.Addr.Addr()] = append(all[server.Addr.Addr()], route{e.Service, server.Forward})
		}
	}
	return all
}

// breadth ranks a service by what it may match: one port, every port of an address, or any connection.
func breadth(service table.Key) int {
	switch {
	case service.IsMark():
		return 2
	case service.Addr.Port() == 0:
		return 1
	}
	return 0
}

func isTemplate(c table.Connection) bool { return c.Client.Port() == 0 }

// carries reports whether a connection may have taken the route.
func (r route) carries(c table.Connection, protocol table.Protocol) bool {
	if isTemplate(c) {
		return r.usesTemplate(c, protocol)
	}
	if r.service.IsMark() { // only the firewall knows which packets get the mark
		return true
	}
	portMatches := r.service.Addr.Port() == 0 || r.service.Addr.Port() == c.Virtual.Port()
	return r.service.Protocol == protocol && r.service.Addr.Addr() == c.Virtual.Addr() && portMatches
}

// usesTemplate reports whether the service looks this template up when its client returns.
func (r route) usesTemplate(c table.Connection, protocol table.Protocol) bool {
	if r.service.Persistent == 0 {
		return false
	}
	if isTemplateOfMark := protocol == 0; isTemplateOfMark { // it has the mark in place of the virtual address
		mark := binary.BigEndian.Uint32(c.Virtual.Addr().AsSlice())
		return r.service.Key == table.MarkKey(mark, table.FamilyOf(c.Virtual.Addr()))
	}
	port := r.service.Addr.Port()
	if port == ftpPort { // the template covers the data connections too
		port = 0
	}
	return r.service.Protocol == protocol && netip.AddrPortFrom(r.service.Addr.Addr(), port) == c.Virtual
}

// states are the kernel's names of a connection's states, in the order of their numbers.
var states = map[string][]string{
	"TCP": {
		"NONE", "ESTABLISHED", "SYN_SENT", "SYN_RECV", "FIN_WAIT", "TIME_WAIT",
		"CLOSE", "CLOSE_WAIT", "LAST_ACK", "LISTEN", "SYNACK",
	},
	"UDP": {"UDP"},
}

// These are the kernel's numbers.
const (
	flagInactive = 0x100  // the connection is not established
	flagTemplate = 0x1000 // the entry is a persistence template
	stateAssured = 1      // the state of a template that has had an established connection
)

// entryHeader precedes the three addresses of a connection in a message. Its layout is the kernel's.
type entryHeader struct {
	IsIPv6                              bool
	Protocol                            uint8
	Size                                uint16
	Flags                               uint32
	State                               uint16
	ClientPort, VirtualPort, ServerPort uint16
	Mark, Seconds                       uint32
}

const ftpPort = 21

// encode returns the entry of a connection in a message. It returns nil if the connection belongs to none of the
// services, or if the kernel's list lacks details that the entry needs.
func (all routes) encode(c table.Connection) []byte {
	protocol, _ := table.ParseProtocol(c.Protocol) // 0 for the template of a firewall mark
	candidates := all[c.Server.Addr()]
	i := slices.IndexFunc(candidates, func(r route) bool { return r.carries(c, protocol) })
	if i < 0 {
		return nil
	}
	r := candidates[i]
	// The lowest bits of the flags are the forwarding method.
	flags, state := uint32(r.forward), slices.Index(states[c.Protocol], c.State)
	timeout := c.Expires + time.Second
	switch {
	case isTemplate(c):
		flags, state = flags|flagTemplate, stateAssured
		// The receiver restarts a template's timer with this value at each visit of the client, so the time that is left
		// will not do. A connection gets the timeout of its state back with its next packet.
		timeout = r.service.Persistent
	case c.State != "ESTABLISHED":
		flags |= flagInactive
	}
	hasShiftedSequence := r.forward == table.Masquerade && c.Virtual.Port() == ftpPort // NAT rewrites FTP commands
	isUnknownState, hasPersistenceEngine := state < 0, c.Engine != ""
	mixesFamilies := c.Client.Addr().Is6() != c.Server.Addr().Is6()
	if isUnknownState || hasPersistenceEngine || hasShiftedSequence || mixesFamilies {
		return nil
	}
	addresses := slices.Concat(c.Client.Addr().AsSlice(), c.Virtual.Addr().AsSlice(), c.Server.Addr().AsSlice())
	h := entryHeader{
		IsIPv6: c.Client.Addr().Is6(), Protocol: uint8(protocol), Flags: flags, State: uint16(state),
		ClientPort: c.Client.Port(), VirtualPort: c.Virtual.Port(), ServerPort: c.Server.Port(),
		Mark: r.service.Mark, Seconds: uint32(timeout / time.Second),
	}
	h.Size = uint16(binary.Size(h) + len(addresses))
	entry, _ := binary.Append(nil, binary.BigEndian, h) // all fields have a fixed size
	return append(entry, addresses...)
}
