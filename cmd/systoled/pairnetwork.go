package main

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"

	"systole/agents/support/check"
	"systole/agents/support/check/probe"
	"systole/agents/support/netquery"
	"systole/agents/support/netquery/silence"
	"systole/agents/vip"
	"systole/crm/consensus/transport"
	"systole/crm/control/pair"
	"systole/crm/node/ethernet"
)

// pairNetwork implements pairloop.Wire with the real network: a node of a two-node cluster uses it to probe for its peer
// and for addresses.
type pairNetwork struct {
	log      *slog.Logger
	networks *vip.Networks
	links    *transport.Secure
	silences *silence.List
}

func (d *daemon) pairNetwork() pairNetwork {
	return pairNetwork{d.log, &d.networks, d.wire, &d.silences}
}

func (w pairNetwork) Attachment(params map[string]string, hosts []string) pair.Attachment {
	return pair.Attachment(w.networks.Of(params, hosts))
}

func (pairNetwork) Resolve(ctx context.Context, n pair.Neighbour) bool {
	return vip.Resolve(ctx, n.Device, n.Host) == nil
}

func (pairNetwork) Claimed(ctx context.Context, params map[string]string) (bool, error) {
	return vip.Claimed(ctx, params)
}

func (pairNetwork) Responders(ctx context.Context, params map[string]string, verify bool) (all []pair.Responder, err error) {
	found, err := vip.Stations(ctx, params, verify)
	for _, s := range found {
		all = append(all, pair.Responder(s))
	}
	return all, err
}

// conflictingMACs returns the MAC addresses of other machines that answer for a virtual IP. Known ARP proxies are returned
// separately. If the query fails, both lists are empty.
func (w pairNetwork) conflictingMACs(ctx context.Context, params map[string]string) (macs, proxies []string) {
	ip, _ := netip.ParseAddr(params["ip"])
	responders, _ := vip.Stations(ctx, params, true)
	for _, s := range responders {
		switch {
		case s.Relayed, slices.Contains(vip.MACs(), s.MAC):
		case w.networks.IsProxy(ip, s.MAC):
			proxies = append(proxies, s.MAC)
		default:
			macs = append(macs, s.MAC)
		}
	}
	return macs, proxies
}

func (pairNetwork) MACs() []string { return vip.MACs() }

func (w pairNetwork) SetProxies(macs map[string][]string) { w.networks.SetProxies(macs) }

func (w pairNetwork) SetSilences(verdicts map[string]pair.Silence) {
	forAgent := map[pair.Silence]silence.Verdict{pair.Unproven: silence.Unproven, pair.CutOff: silence.CutOff}
	byDevice := map[string]silence.Verdict{}
	for device, verdict := range verdicts {
		if verdict != pair.Heard {
			byDevice[device] = forAgent[verdict]
		}
	}
	w.silences.Set(byDevice)
}

func (pairNetwork) AwaitLinkLoss(ctx context.Context, devices []string) {
	vip.AwaitLinkLoss(ctx, devices)
}

func (w pairNetwork) Announce(params map[string]string) {
	if err := vip.Announce(params); err != nil {
		w.log.Warn("the virtual IP could not be announced", "vip", params["ip"], "err", err)
	}
}

// Ping reports whether host answers. It never sends from a virtual IP, since the reply could go to the peer or be dropped.
func (w pairNetwork) Ping(ctx context.Context, host string) bool {
	addr, _ := netip.ParseAddr(host) // New refuses one that is not valid
	spec := check.Spec{Kind: check.Ping}
	spec.Source = w.links.Source(addr)
	ask, err := probe.New(check.Check{Target: netip.AddrPortFrom(addr, 0), Spec: spec})
	return err == nil && ask(ctx).OK
}

func (pairNetwork) Has(host string) bool {
	ip, _ := netip.ParseAddr(host)      // an invalid address is on no interface
	there, _ := netquery.IsAssigned(ip) // an error only suppresses a warning
	return there
}

func (pairNetwork) Cabling(device string) pair.Cabling {
	return pair.Cabling{
		Cable: ethernet.Cable(device), Private: ethernet.Private(device), Own: ethernet.Addresses(device),
	}
}

func (pairNetwork) Broadcast(device string, beacon []byte) error {
	return ethernet.Broadcast(device, beacon)
}

func (pairNetwork) Listen(ctx context.Context, take func(mac string, beacon []byte)) error {
	return ethernet.Listen(ctx, take)
}
