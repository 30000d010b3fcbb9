package connsync

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"systole/agents/ipvs/table"
)

// This file requests, encodes and sends a whole connection table.

const (
	// tableRequest can be no node's name.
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

const (
	Hurried Pace = Pace(2 * time.Millisecond)  // while visitors wait: about 400,000 connections a second
	Careful Pace = Pace(50 * time.Millisecond) // about 18,000
)

// RequestTable asks the active director for its connections.
func (s *Socket) RequestTable() {
	for range requestTries {
		if s.write(0, []byte(tableRequest)) != nil {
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
	sortNewestFirst(connections) // the kernel's daemon has not sent those yet, and the first messages find an empty buffer
	routes := routesOf(services)
	var entries [][]byte
	for _, c := range connections {
		if entry := routes.encode(c); entry != nil {
			entries = append(entries, entry)
		}
	}
	for sent := 1; len(entries) > 0; sent++ {
		var body []byte
		count := 0
		for ; count < len(entries) && headerSize+len(body)+len(entries[count]) <= maxMessage; count++ {
			body = append(body, entries[count]...)
		}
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

// sortNewestFirst sorts by the time of the last packet, which sets a connection's timer to the timeout of its state.
func sortNewestFirst(connections []table.Connection) {
	timeouts := map[string]time.Duration{}
	for _, c := range connections {
		timeouts[c.State] = max(timeouts[c.State], c.Expires)
	}
	slices.SortFunc(connections, func(a, b table.Connection) int {
		return cmp.Compare(timeouts[a.State]-a.Expires, timeouts[b.State]-b.Expires)
	})
}

// route is a real server of a service. The kernel's list of connections shows neither the mark nor the forwarding method.
type route struct {
	service table.Key
	forward table.Forward
}

// routes has the routes to each real server, those of firewall marks last.
type routes map[netip.Addr][]route

func routesOf(services []table.Entry) routes {
	all := routes{}
	for _, hasMark := range []bool{false, true} {
		for _, e := range services {
			if e.IsMark() != hasMark {
				continue
			}
			for _, server := range e.Servers {
				all[server.Addr.Addr()] = append(all[server.Addr.Addr()], route{e.Key, server.Forward})
			}
		}
	}
	return all
}

// carries reports whether a connection may have taken the route.
func (r route) carries(c table.Connection, protocol table.Protocol) bool {
	if isTemplateOfMark := protocol == 0; isTemplateOfMark {
		return r.service.IsMark() && r.service.Mark == binary.BigEndian.Uint32(c.Virtual.Addr().AsSlice())
	}
	samePort := r.service.Addr.Port() == c.Virtual.Port() || r.service.Addr.Port() == 0 || c.Virtual.Port() == 0
	return r.service.IsMark() || r.service.Protocol == protocol && r.service.Addr.Addr() == c.Virtual.Addr() && samePort
}

// states are the kernel's names of a connection's states, in the order of their numbers.
var states = map[string][]string{
	"TCP": {"NONE", "ESTABLISHED", "SYN_SENT", "SYN_RECV", "FIN_WAIT", "TIME_WAIT", "CLOSE", "CLOSE_WAIT", "LAST_ACK", "LISTEN", "SYNACK"},
	"UDP": {"UDP"},
}

// These are a connection's flags beside its forwarding method, and the state of a template that has had an established connection.
const (
	flagInactive, flagTemplate = 0x100, 0x1000
	stateAssured               = 1
)

// entryHeader precedes the three addresses of a connection.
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

// encode returns the entry of a connection, or nil if it is foreign or only the kernel knows enough of it.
func (all routes) encode(c table.Connection) []byte {
	protocol, _ := table.ParseProtocol(c.Protocol) // 0 for the template of a firewall mark
	candidates := all[c.Server.Addr()]
	i := slices.IndexFunc(candidates, func(r route) bool { return r.carries(c, protocol) })
	if i < 0 {
		return nil
	}
	r := candidates[i]
	flags, state := uint32(r.forward), slices.Index(states[c.Protocol], c.State)
	switch isTemplate := c.Client.Port() == 0; {
	case isTemplate:
		flags, state = flags|flagTemplate, stateAssured
	case c.State != "ESTABLISHED":
		flags |= flagInactive
	}
	hasShiftedSequence := r.forward == table.Masquerade && c.Virtual.Port() == ftpPort
	if state < 0 || c.Engine != "" || hasShiftedSequence || c.Client.Addr().Is6() != c.Server.Addr().Is6() {
		return nil
	}
	addresses := slices.Concat(c.Client.Addr().AsSlice(), c.Virtual.Addr().AsSlice(), c.Server.Addr().AsSlice())
	h := entryHeader{
		IsIPv6: c.Client.Addr().Is6(), Protocol: uint8(protocol), Flags: flags, State: uint16(state),
		ClientPort: c.Client.Port(), VirtualPort: c.Virtual.Port(), ServerPort: c.Server.Port(),
		Mark: r.service.Mark, Seconds: uint32(c.Expires/time.Second) + 1,
	}
	h.Size = uint16(binary.Size(h) + len(addresses))
	entry, _ := binary.Append(nil, binary.BigEndian, h) // all fields have a fixed size
	return append(entry, addresses...)
}
