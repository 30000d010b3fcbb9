package ipvsadm

import (
	"time"

	"systole/agents/ipvs/table"
)

// State is the complete IPVS state of the kernel.
//
// Its JSON form is stable.
type State struct {
	Version     string       `json:"version"`
	Timeouts    Timeouts     `json:"timeouts"`
	Daemons     []Daemon     `json:"daemons"`
	Services    []Service    `json:"services"`
	Connections []Connection `json:"connections,omitempty"`
}

// Timeouts are the IPVS connection timeouts, in seconds.
type Timeouts struct {
	TCP    int `json:"tcp"`
	TCPFin int `json:"tcpfin"`
	UDP    int `json:"udp"`
}

// Daemon is an IPVS connection synchronization daemon.
type Daemon struct {
	State     string `json:"state"`
	Interface string `json:"interface"`
	SyncID    int    `json:"syncid"`
}

// Service is a virtual service in the kernel's IPVS table.
type Service struct {
	// Service is the protocol and address, or the firewall mark, such as "tcp 192.0.2.10:80" or "fwmark 7".
	Service   string   `json:"service"`
	Scheduler string   `json:"scheduler"`
	Flags     []string `json:"flags,omitempty"`
	// Persistent is the persistence timeout, in seconds.
	Persistent int `json:"persistent,omitempty"`
	// Mask is the netmask that groups clients for persistence.
	Mask string `json:"mask,omitempty"`
	// Engine is the persistence engine.
	Engine    string   `json:"engine,omitempty"`
	OnePacket bool     `json:"one_packet,omitempty"`
	Counters  Counters `json:"counters"`
	Servers   []Server `json:"servers"`
}

// Server is a real server in the kernel's IPVS table.
type Server struct {
	Server string `json:"server"`
	// Forward is the forwarding method: masq, tun, dr or local.
	Forward string `json:"forward"`
	Tunnel  string `json:"tunnel,omitempty"`
	Weight  int    `json:"weight"`
	// Upper is the upper connection threshold.
	Upper uint32 `json:"upper,omitempty"`
	// Lower is the lower connection threshold.
	Lower    uint32 `json:"lower,omitempty"`
	Active   uint32 `json:"active"`
	Inactive uint32 `json:"inactive"`
	// Persistent is the number of persistent connections.
	Persistent uint32   `json:"persistent"`
	Counters   Counters `json:"counters"`
}

// Counters are traffic statistics, as totals and as rates per second.
type Counters struct {
	Conns         uint64 `json:"connections"`
	InPackets     uint64 `json:"in_packets"`
	OutPackets    uint64 `json:"out_packets"`
	InBytes       uint64 `json:"in_bytes"`
	OutBytes      uint64 `json:"out_bytes"`
	ConnRate      uint64 `json:"connection_rate"`
	InPacketRate  uint64 `json:"in_packet_rate"`
	OutPacketRate uint64 `json:"out_packet_rate"`
	InByteRate    uint64 `json:"in_byte_rate"`
	OutByteRate   uint64 `json:"out_byte_rate"`
}

// Connection is an entry in the IPVS connection table.
type Connection struct {
	Protocol string `json:"protocol"`
	Client   string `json:"client"`
	Virtual  string `json:"virtual"`
	Server   string `json:"server"`
	State    string `json:"state"`
	// Expires is the number of seconds until the entry expires.
	Expires int  `json:"expires"`
	Synced  bool `json:"synced,omitempty"`
}

// State reads the kernel's IPVS state. The connection table, which can be large, is read only if connections is true.
func (p Program) State(connections bool) (State, error) {
	k, done, err := p.Open()
	if err != nil {
		return State{}, err
	}
	defer done()
	info, err := k.Info()
	if err != nil {
		return State{}, err
	}
	entries, err := k.Services()
	if err != nil {
		return State{}, err
	}
	timeouts, err := k.Timeouts()
	if err != nil {
		return State{}, err
	}
	daemons, err := k.Daemons()
	if err != nil {
		return State{}, err
	}
	s := State{
		Version:  versionText(info),
		Timeouts: Timeouts{int(timeouts.TCP / time.Second), int(timeouts.TCPFin / time.Second), int(timeouts.UDP / time.Second)},
		Daemons:  []Daemon{}, Services: []Service{},
	}
	for _, d := range daemons {
		s.Daemons = append(s.Daemons, Daemon{d.State.String(), d.Interface, d.ID})
	}
	for _, e := range (printer{}).sorted(entries) {
		s.Services = append(s.Services, serviceState(e))
	}
	if connections {
		conns, err := p.Connections()
		if err != nil {
			return s, err
		}
		for _, c := range conns {
			s.Connections = append(s.Connections, Connection{c.Protocol, c.Client.String(), c.Virtual.String(), c.Server.String(), c.State, int(c.Expires / time.Second), c.Synced})
		}
	}
	return s, nil
}

func serviceState(e table.Entry) Service {
	s := Service{
		Service: e.Key.String(), Scheduler: string(e.Scheduler), Flags: e.Flags.SchedFlagNames(e.Scheduler), Engine: e.Engine,
		OnePacket: e.Flags&table.OnePacket != 0, Counters: Counters(e.Counters), Servers: []Server{}, Persistent: int(e.Persistent / time.Second),
	}
	if e.Persistent > 0 {
		s.Mask = e.MaskText()
	}
	for _, r := range e.Servers {
		x := Server{
			Server: r.Addr.String(), Forward: r.Forward.String(), Weight: r.Weight, Upper: r.Upper, Lower: r.Lower,
			Active: r.Active, Inactive: r.Inactive, Persistent: r.Persistent, Counters: Counters(r.Counters),
		}
		switch r.Forward {
		case table.LocalNode:
			x.Forward = "local"
		case table.Tunneling:
			x.Tunnel = tunnelInfo(r.Server)
		}
		s.Servers = append(s.Servers, x)
	}
	return s
}
