package vip

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"systole/agents/internal/frame"
)

// This file distinguishes a host that has an address from a switch that answers ARP on its behalf (RFC 9161). A host
// answers a probe to its own MAC address, and ignores one to another. A switch answers both, or neither.

// Station is a MAC address that has answered for an address.
type Station struct {
	MAC string
	// Relayed is true if the network has answered as a proxy, so the host itself may be off.
	Relayed bool
}

// decoy is a locally administered MAC address that no host has.
var decoy = net.HardwareAddr{0x02, 's', 'y', 's', 't', 0}

const (
	verifyProbes = 2 // one may get lost
	verifyWait   = 2 * probeTimeout
	maxVerified  = 8 // further responders are not tested, and count as real hosts
)

// probeLocks has a lock for each address that this process has probed. An answer does not say which probe it is for,
// and every socket receives it. So counting answers takes the write lock, and all other probes take the read lock.
var probeLocks sync.Map

func (c config) probeLock() *sync.RWMutex {
	lock, _ := probeLocks.LoadOrStore(c.ip, new(sync.RWMutex))
	return lock.(*sync.RWMutex)
}

// responders returns all who answer for the address. With verify, it also tests whether each answer is relayed.
func (c config) responders(ctx context.Context, p attachPoint, verify bool) (all []Station, err error) {
	macs, err := c.askAll(p)
	if err != nil {
		return nil, err
	}
	for i, mac := range macs {
		relayed := mac == p.hw().String()
		if verify && !relayed && i < maxVerified {
			if relayed, err = c.relayed(p, mac); err != nil {
				return nil, err
			}
		}
		all = append(all, Station{mac, relayed})
	}
	return all, ctx.Err()
}

// askAll returns the MAC addresses that answer one probe, in order.
func (c config) askAll(p attachPoint) ([]string, error) {
	c.probeLock().RLock()
	defer c.probeLock().RUnlock()
	s, err := openSocket(p, c.protocol())
	if err != nil {
		return nil, err
	}
	defer func() { go s.close() }()
	heard, err := c.countAnswers(s, probeTimeout, c.probe(p, nil))
	return slices.Sorted(maps.Keys(heard)), err
}

// relayed reports whether a switch answers in the name of a MAC address. That is so if probes sent to that MAC address get no
// answer, or if probes sent to the decoy get as many answers.
func (c config) relayed(p attachPoint, mac string) (bool, error) {
	c.probeLock().Lock()
	defer c.probeLock().Unlock()
	s, err := openSocket(p, c.protocol()) // under the lock, or it would queue the answers to other probes
	if err != nil {
		return false, err
	}
	defer func() { go s.close() }()
	answers := func(to net.HardwareAddr) (int, error) {
		heard, err := c.countAnswers(s, verifyWait, slices.Repeat([][]byte{c.probe(p, to)}, verifyProbes)...)
		return heard[mac], err
	}
	target, err := net.ParseMAC(mac)
	if err != nil {
		return false, err
	}
	direct, err := answers(target)
	if err != nil || direct == 0 {
		return true, err
	}
	toDecoy, err := answers(decoy)
	return toDecoy >= direct, err
}

// probe builds a probe for the address, to one MAC address, or to all if to is nil.
func (c config) probe(p attachPoint, to net.HardwareAddr) (b []byte) {
	if c.ip.Is6() {
		b = frame.DuplicateProbe(p.hw(), c.ip).Marshal()
	} else {
		b = frame.Probe(p.hw(), c.ip).Marshal()
	}
	copy(b, to) // a frame begins with its destination
	return b
}

// countAnswers sends probes, and counts the answers by the MAC address that they name.
func (c config) countAnswers(s *socket, wait time.Duration, probes ...[]byte) (map[string]int, error) {
	for _, b := range probes {
		if err := s.send(b); err != nil {
			return nil, err
		}
	}
	heard, buf := map[string]int{}, make([]byte, 2048)
	deadline := time.Now().Add(wait)
	for late := 0; late < lateFrames; {
		b, err := s.receive(deadline, buf)
		if b == nil {
			return heard, err
		}
		if mac := c.macInAnswer(b); mac != nil {
			heard[mac.String()]++
		}
		if time.Now().After(deadline) {
			late++
		}
	}
	return heard, nil
}

// lateFrames limits the frames that are read after the deadline: enough to empty the queue, but finite on a busy link.
const lateFrames = 1024

// macInAnswer returns the MAC address in an answer for the address; nil for any other frame.
func (c config) macInAnswer(b []byte) net.HardwareAddr {
	if a, err := frame.ParseARP(b); err == nil && a.Op == frame.Reply && a.Sender == c.ip {
		return a.SenderHW
	}
	n, err := frame.ParseNeighbour(b)
	switch {
	case err != nil, !n.Advertise, n.Target != c.ip:
		return nil
	case n.Link != nil:
		return n.Link
	}
	return n.Source
}

// SetProxies sets the MAC addresses of the known ARP proxies for each address. They do not keep it from starting.
func (n *Networks) SetProxies(macs map[string][]string) {
	proxies := map[netip.Addr][]string{}
	for text, some := range macs {
		if ip, err := netip.ParseAddr(text); err == nil {
			proxies[ip.Unmap()] = some
		}
	}
	n.proxies.Store(&proxies)
}

// IsProxy reports whether [Networks.SetProxies] has listed a MAC address for an address. It suits [Config.IsProxy].
func (n *Networks) IsProxy(ip netip.Addr, mac string) bool {
	proxies := n.proxies.Load()
	return proxies != nil && slices.Contains((*proxies)[ip], mac)
}

// conflictingHost is like holder, but ignores the answers of proxies. An answer that cannot be verified counts.
func (a *Agent) conflictingHost(ctx context.Context, c config, p attachPoint, scope conflictScope) (string, error) {
	who, err := c.holder(ctx, p, scope)
	if who == "" {
		return "", err
	}
	all, err := c.responders(ctx, p, true)
	if err != nil || len(all) == 0 {
		return who, nil
	}
	for _, s := range all {
		proxy := a.cfg.IsProxy != nil && a.cfg.IsProxy(c.ip, s.MAC)
		if !s.Relayed && !proxy {
			return s.MAC, nil
		}
	}
	a.cfg.Log.Info("ignoring the network's proxy answer for the address", "vip", c.ip, "dev", p.device(), "mac", who)
	return "", nil
}
