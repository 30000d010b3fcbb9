package kernel

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"time"

	"github.com/mdlayher/netlink"

	"systole/agents/ipvs/table"
)

// This file encodes and decodes the netlink attributes of IPVS services, servers and sync daemons.

// Generic netlink of IPVS, as linux/ip_vs.h has it (IPVS_GENL_NAME, IPVS_CMD_*,
// IPVS_CMD_ATTR_*, IPVS_SVC_ATTR_*, IPVS_DEST_ATTR_*, IPVS_DAEMON_ATTR_*,
// IPVS_STATS_ATTR_*, IPVS_INFO_ATTR_*).
const (
	familyName    = "IPVS"
	familyVersion = 1
)

const (
	_ uint8 = iota
	cmdNewService
	cmdSetService
	cmdDelService
	cmdGetService
	cmdNewDest
	cmdSetDest
	cmdDelDest
	cmdGetDest
	cmdNewDaemon
	cmdDelDaemon
	cmdGetDaemon
	cmdSetConfig
	cmdGetConfig
	cmdSetInfo
	cmdGetInfo
	cmdZero
	cmdFlush
)

const (
	_ uint16 = iota
	attrService
	attrDest
	attrDaemon
)

const (
	_ uint16 = iota
	svcFamily
	svcProtocol
	svcAddr
	svcPort
	svcMark
	svcScheduler
	svcFlags
	svcTimeout
	svcNetmask
	svcStats
	svcEngine
	svcStats64
)

const (
	_ uint16 = iota
	destAddr
	destPort
	destForward
	destWeight
	destUpper
	destLower
	destActive
	destInactive
	destPersistent
	destStats
	destFamily
	destStats64
	destTunType
	destTunPort
	destTunFlags
)

const (
	_ uint16 = iota
	daemonState
	daemonInterface
	daemonID
	daemonMaxLen
	daemonGroup
	daemonGroup6
	daemonPort
	daemonTTL
)

const (
	_ uint16 = iota
	statsConns
	statsInPackets
	statsOutPackets
	statsInBytes
	statsOutBytes
	statsConnRate
	statsInPacketRate
	statsOutPacketRate
	statsInByteRate
	statsOutByteRate
)

const (
	_ uint16 = iota
	infoVersion
	infoConnSize
)

func encodeKey(ae *netlink.AttributeEncoder, k table.Key) {
	ae.Nested(attrService, func(ae *netlink.AttributeEncoder) error {
		encodeKeyInside(ae, k)
		return nil
	})
}

func encodeKeyInside(ae *netlink.AttributeEncoder, k table.Key) {
	ae.Uint16(svcFamily, uint16(k.Family))
	if k.IsMark() {
		ae.Uint32(svcMark, k.Mark)
		return
	}
	ae.Uint16(svcProtocol, uint16(k.Protocol))
	ae.Bytes(svcAddr, k.Addr.Addr().AsSlice())
	ae.Bytes(svcPort, port(k.Addr.Port()))
}

func encodeService(ae *netlink.AttributeEncoder, s table.Service) {
	ae.Nested(attrService, func(ae *netlink.AttributeEncoder) error {
		encodeKeyInside(ae, s.Key)
		ae.String(svcScheduler, string(s.Scheduler))
		if s.Engine != "" {
			ae.String(svcEngine, s.Engine)
		}
		flags := binary.NativeEndian.AppendUint32(nil, wireFlags(s)) // struct ip_vs_flags: flags, mask
		ae.Bytes(svcFlags, binary.NativeEndian.AppendUint32(flags, ^uint32(0)))
		ae.Uint32(svcTimeout, uint32(s.Persistent/time.Second))
		ae.Uint32(svcNetmask, wireMask(s))
		return nil
	})
}

func encodeServer(ae *netlink.AttributeEncoder, s table.Server) {
	ae.Nested(attrDest, func(ae *netlink.AttributeEncoder) error {
		ae.Bytes(destAddr, s.Addr.Addr().AsSlice())
		ae.Bytes(destPort, port(s.Addr.Port()))
		ae.Uint16(destFamily, uint16(table.FamilyOf(s.Addr.Addr())))
		ae.Uint32(destForward, uint32(s.Forward))
		ae.Uint32(destWeight, uint32(s.Weight))
		ae.Uint32(destUpper, s.Upper)
		ae.Uint32(destLower, s.Lower)
		ae.Uint8(destTunType, uint8(s.Tunnel.Type))
		ae.Bytes(destTunPort, port(s.Tunnel.Port))
		ae.Uint16(destTunFlags, uint16(s.Tunnel.Flags))
		return nil
	})
}

func encodeDaemon(ae *netlink.AttributeEncoder, d table.Daemon) {
	ae.Nested(attrDaemon, func(ae *netlink.AttributeEncoder) error {
		ae.Uint32(daemonState, uint32(d.State))
		if d.Interface == "" {
			return nil // enough to stop one
		}
		ae.String(daemonInterface, d.Interface)
		ae.Uint32(daemonID, uint32(d.ID))
		if d.MaxLen > 0 {
			ae.Uint16(daemonMaxLen, uint16(d.MaxLen))
		}
		if d.Group.Is4() {
			ae.Bytes(daemonGroup, d.Group.AsSlice())
		} else if d.Group.Is6() {
			ae.Bytes(daemonGroup6, d.Group.AsSlice())
		}
		if d.Port > 0 {
			ae.Uint16(daemonPort, d.Port) // in this machine's order, unlike all other ports
		}
		if d.TTL > 0 {
			ae.Uint8(daemonTTL, uint8(d.TTL))
		}
		return nil
	})
}

func port(p uint16) []byte { return binary.BigEndian.AppendUint16(nil, p) }

// decodeNested calls each for every attribute that is nested in the message's attribute attr.
func decodeNested(data []byte, attr uint16, each func(ad *netlink.AttributeDecoder)) error {
	ad, err := netlink.NewAttributeDecoder(data)
	if err != nil {
		return err
	}
	for ad.Next() {
		if ad.Type() == attr {
			ad.Nested(func(ad *netlink.AttributeDecoder) error {
				for ad.Next() {
					each(ad)
				}
				return nil
			})
		}
	}
	return ad.Err()
}

var errShort = errors.New("the kernel sent a port number that is shorter than two bytes")

func decodeService(data []byte) (table.Entry, error) {
	var e table.Entry
	var addr []byte
	var portBytes []byte
	var mask, flags uint32
	var counters64 bool
	err := decodeNested(data, attrService, func(ad *netlink.AttributeDecoder) {
		switch ad.Type() {
		case svcFamily:
			e.Family = table.Family(ad.Uint16())
		case svcProtocol:
			e.Protocol = table.Protocol(ad.Uint16())
		case svcAddr:
			addr = ad.Bytes()
		case svcPort:
			portBytes = ad.Bytes()
		case svcMark:
			e.Mark = ad.Uint32()
		case svcScheduler:
			e.Scheduler = table.Scheduler(ad.String())
		case svcEngine:
			e.Engine = ad.String()
		case svcFlags:
			if b := ad.Bytes(); len(b) >= 4 { // struct ip_vs_flags: flags, mask
				flags = binary.NativeEndian.Uint32(b)
			}
		case svcTimeout:
			e.Persistent = time.Duration(ad.Uint32()) * time.Second
		case svcNetmask:
			mask = ad.Uint32()
		case svcStats:
			if !counters64 {
				ad.Nested(counters(&e.Counters, (*netlink.AttributeDecoder).Uint32))
			}
		case svcStats64:
			counters64 = true
			ad.Nested(counters(&e.Counters, (*netlink.AttributeDecoder).Uint64))
		}
	})
	if err != nil {
		return e, err
	}
	if !e.IsMark() {
		a, err := address(addr, e.Family)
		if err != nil {
			return e, err
		}
		if len(portBytes) < 2 {
			return e, errShort
		}
		e.Addr = netip.AddrPortFrom(a, binary.BigEndian.Uint16(portBytes))
	}
	e.Flags = table.Flags(flags) & (table.OnePacket | table.SchedMask)
	if flags&uint32(table.FlagPersistent) == 0 {
		e.Persistent = 0
	} else if e.Family == table.IPv4 {
		e.Mask = swap32(mask)
	} else {
		e.Mask = mask
	}
	return e, nil
}

func decodeServer(data []byte, family table.Family) (table.ServerEntry, error) {
	var s table.ServerEntry
	var addr, portBytes []byte
	var counters64 bool
	err := decodeNested(data, attrDest, func(ad *netlink.AttributeDecoder) {
		switch ad.Type() {
		case destFamily:
			family = table.Family(ad.Uint16())
		case destAddr:
			addr = ad.Bytes()
		case destPort:
			portBytes = ad.Bytes()
		case destForward:
			s.Forward = table.Forward(ad.Uint32() & 7)
		case destWeight:
			s.Weight = int(ad.Uint32())
		case destUpper:
			s.Upper = ad.Uint32()
		case destLower:
			s.Lower = ad.Uint32()
		case destActive:
			s.Active = ad.Uint32()
		case destInactive:
			s.Inactive = ad.Uint32()
		case destPersistent:
			s.Persistent = ad.Uint32()
		case destTunType:
			s.Tunnel.Type = table.TunnelType(ad.Uint8())
		case destTunPort:
			if b := ad.Bytes(); len(b) >= 2 {
				s.Tunnel.Port = binary.BigEndian.Uint16(b)
			}
		case destTunFlags:
			s.Tunnel.Flags = table.TunnelFlags(ad.Uint16())
		case destStats:
			if !counters64 {
				ad.Nested(counters(&s.Counters, (*netlink.AttributeDecoder).Uint32))
			}
		case destStats64:
			counters64 = true
			ad.Nested(counters(&s.Counters, (*netlink.AttributeDecoder).Uint64))
		}
	})
	if err != nil {
		return s, err
	}
	a, err := address(addr, family)
	if err != nil {
		return s, err
	}
	if len(portBytes) < 2 {
		return s, errShort
	}
	s.Addr = netip.AddrPortFrom(a, binary.BigEndian.Uint16(portBytes))
	if s.Forward != table.Tunneling {
		s.Tunnel = table.Tunnel{}
	}
	return s, nil
}

// counters returns a decoder for statistics. number reads one value, of 32 or 64 bits; the byte totals always have 64.
func counters[N uint32 | uint64](c *table.Counters, number func(*netlink.AttributeDecoder) N) func(*netlink.AttributeDecoder) error {
	return func(ad *netlink.AttributeDecoder) error {
		for ad.Next() {
			switch ad.Type() {
			case statsConns:
				c.Conns = uint64(number(ad))
			case statsInPackets:
				c.InPackets = uint64(number(ad))
			case statsOutPackets:
				c.OutPackets = uint64(number(ad))
			case statsInBytes:
				c.InBytes = ad.Uint64()
			case statsOutBytes:
				c.OutBytes = ad.Uint64()
			case statsConnRate:
				c.ConnRate = uint64(number(ad))
			case statsInPacketRate:
				c.InPacketRate = uint64(number(ad))
			case statsOutPacketRate:
				c.OutPacketRate = uint64(number(ad))
			case statsInByteRate:
				c.InByteRate = uint64(number(ad))
			case statsOutByteRate:
				c.OutByteRate = uint64(number(ad))
			}
		}
		return nil
	}
}

func decodeDaemon(data []byte) (table.Daemon, error) {
	var d table.Daemon
	err := decodeNested(data, attrDaemon, func(ad *netlink.AttributeDecoder) {
		switch ad.Type() {
		case daemonState:
			d.State = table.DaemonState(ad.Uint32())
		case daemonInterface:
			d.Interface = ad.String()
		case daemonID:
			d.ID = int(ad.Uint32())
		case daemonMaxLen:
			d.MaxLen = int(ad.Uint16())
		case daemonGroup, daemonGroup6:
			d.Group, _ = netip.AddrFromSlice(ad.Bytes())
		case daemonPort:
			d.Port = ad.Uint16()
		case daemonTTL:
			d.TTL = int(ad.Uint8())
		}
	})
	return d, err
}

func decodeInfo(data []byte) (table.Info, error) {
	var i table.Info
	ad, err := netlink.NewAttributeDecoder(data)
	if err != nil {
		return i, err
	}
	for ad.Next() {
		switch ad.Type() {
		case infoVersion:
			i.Version = ad.Uint32()
		case infoConnSize:
			i.ConnSize = ad.Uint32()
		}
	}
	return i, ad.Err()
}
