package route

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/ocferr"
	"systole/agents/support/netquery"
	"systole/resources"
)

// This file is the agent IPsrcaddr. It sets the preferred source address of a route, usually to a virtual IP.

// Source is the IPsrcaddr agent. It has no state and is safe for concurrent use.
type Source struct{}

// MetaData returns the agent's OCF metadata as XML.
func (Source) MetaData(context.Context) ([]byte, error) { return SourceMetadata.XML(), nil }

type source struct {
	ip     netip.Addr
	bits   int // the subnet's prefix length; -1 takes it from the route
	to     netip.Prefix
	proto  int // -1 is any
	metric int // -1 is any
	table  int
}

// Execute runs one resource operation, such as start, stop or monitor.
func (Source) Execute(ctx context.Context, op resources.Op) resources.Result {
	s, err := readSource(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	switch op.Action {
	case resources.ActionStart:
		err = s.start()
	case resources.ActionStop:
		err = s.stop()
	case resources.ActionMonitor, "status":
		err = s.monitor()
	case resources.ActionValidateAll:
	default:
		err = ocferr.Unsupported("IPsrcaddr", op.Action)
	}
	return ocferr.Result(ctx, err)
}

func readSource(params map[string]string) (source, error) {
	v, err := SourceMetadata.Resolve(params)
	if err != nil {
		return source{}, err
	}
	s := source{bits: -1, proto: -1, metric: -1}
	var errs []error
	problem := func(name string, err error) {
		if err != nil {
			errs = append(errs, SourceMetadata.Wrong(name, "%w", err))
		}
	}
	if s.ip, err = netip.ParseAddr(v.String("ipaddress")); err != nil || s.ip.Zone() != "" {
		problem("ipaddress", fmt.Errorf("%q is not an IP address", v.String("ipaddress")))
	}
	s.ip = s.ip.Unmap()
	if mask := v.String("cidr_netmask"); mask != "" {
		s.bits, err = prefixLength(mask, s.ip.BitLen())
		problem("cidr_netmask", err)
	}
	switch to := v.String("destination"); to {
	case "default", "0.0.0.0/0", "::/0":
		s.to = anywhere(s.ip.Is6())
	default:
		s.to, err = network(to)
		problem("destination", err)
		if err == nil && s.to.Addr().BitLen() != s.ip.BitLen() {
			problem("destination", fmt.Errorf("%v is not in the same address family as %v", s.to, s.ip))
		}
	}
	if p := v.String("proto"); p != "" {
		s.proto, err = number(protocols, p)
		problem("proto", err)
	}
	if m := v.String("metric"); m != "" {
		s.metric, err = number(nil, m)
		problem("metric", err)
	}
	s.table, err = tableNumber(v.String("table"))
	problem("table", err)
	return s, errors.Join(errs...)
}

// sourceState is what the kernel has for the resource.
type sourceState struct {
	onNode bool             // the address is on this node
	routes []netquery.Route // the routes to the destination that match metric and proto
	subnet *netquery.Route  // the route to the address's own subnet, or nil
}

func (s source) routes() netquery.Routes {
	return netquery.Routes{Family: netquery.FamilyOf(s.ip), Table: s.table}
}

// find reads the state from all routes to the destination.
func (s source) find() (sourceState, error) {
	all, err := s.routes().To(s.to)
	if err != nil {
		return sourceState{}, err
	}
	return s.stateFrom(all)
}

// findQuickly is like find, but avoids reading the whole table if the route in use already has our source address.
func (s source) findQuickly() (sourceState, error) {
	if used, ok := s.routes().Used(s.to); ok && s.selects(used) && used.Source == s.ip {
		return s.stateFrom([]netquery.Route{used})
	}
	return s.find()
}

func (s source) selects(r netquery.Route) bool {
	single := r.Type == unix.RTN_UNICAST && r.Multipath == nil
	protocolMatches := s.proto < 0 || int(r.Protocol) == s.proto
	metricMatches := s.metric < 0 || r.Metric == s.metric
	return single && protocolMatches && metricMatches
}

// stateFrom keeps the matching ones of the routes, and looks up the address (preferably not on lo) and its subnet's route.
func (s source) stateFrom(all []netquery.Route) (state sourceState, err error) {
	state.routes = slices.DeleteFunc(all, func(r netquery.Route) bool { return !s.selects(r) })
	held, onNode, err := netquery.FindWithLink(s.ip, func(link netlink.Link) bool { return link.Attrs().Name != "lo" })
	if err == nil && !onNode {
		held, onNode, err = netquery.FindWithLink(s.ip, func(netlink.Link) bool { return true })
	}
	state.onNode = onNode
	if !onNode {
		return state, err
	}
	onDevice := s.routes()
	onDevice.Device = held.Device
	subnet, exists, err := onDevice.Direct(s.ip, func(r netquery.Route) bool {
		return !r.To.IsSingleIP() && (s.bits < 0 || r.To.Bits() == s.bits)
	})
	if exists {
		state.subnet = &subnet
	}
	return state, err
}

// defaultSource returns the address the kernel prefers on a device without this agent. It is zero if there is none but ours.
func (s source) defaultSource(device int) (netip.Addr, error) {
	all, err := netquery.Addresses(device, netquery.FamilyOf(s.ip))
	for _, a := range all {
		if a.Flags&unix.IFA_F_SECONDARY == 0 && a.Scope == unix.RT_SCOPE_UNIVERSE && a.IP != s.ip {
			return a.IP, nil
		}
	}
	return netip.Addr{}, err
}

// start sets the source address on the one matching route, and on the route to the address's subnet.
func (s source) start() error {
	state, err := s.find()
	switch {
	case err != nil:
		return err
	case !state.onNode:
		return ocferr.Errorf(resources.ErrInstalled, "%v is not on this node; colocate IPsrcaddr with the IPaddr2 resource for that address, and order IPsrcaddr after that resource", s.ip)
	case len(state.routes) == 0:
		return fmt.Errorf("there is no route to %v", s.to)
	case len(state.routes) > 1:
		return fmt.Errorf("there are several routes to %v: choose one with the metric or proto parameter", s.to)
	}
	if state.subnet != nil {
		if err := prefer(*state.subnet, s.ip); err != nil {
			return err
		}
	}
	return prefer(state.routes[0], s.ip)
}

// prefer sets a route's source address; the zero value leaves it to the kernel.
func prefer(r netquery.Route, src netip.Addr) error {
	if r.Source == src {
		return nil
	}
	if err := r.SetSource(src); err != nil {
		return fmt.Errorf("route to %v: cannot set source address %v: %w", r.To, src, err)
	}
	return nil
}

func (s source) monitor() error {
	state, err := s.findQuickly()
	if err != nil {
		return err
	}
	prefers := slices.ContainsFunc(state.routes, func(r netquery.Route) bool { return r.Source == s.ip })
	switch {
	case !prefers:
		return ocferr.Errorf(resources.NotRunning, "none of the routes to %v has the source address %v", s.to, s.ip)
	case !state.onNode:
		return fmt.Errorf("the route to %v has the source address %v, which is not on this node", s.to, s.ip)
	case state.subnet != nil && state.subnet.Source != s.ip:
		return fmt.Errorf("the route to the subnet %v does not use the source address %v; only the route to %v does", state.subnet.To, s.ip, s.to)
	}
	return nil
}

// stop resets the source address of the routes to the one that the kernel would choose.
func (s source) stop() error {
	state, err := s.find()
	if err != nil {
		return err
	}
	if state.subnet != nil {
		state.routes = append(state.routes, *state.subnet)
	}
	for _, r := range state.routes {
		if r.Source != s.ip {
			continue
		}
		defaultSource, err := s.defaultSource(r.Device)
		if err != nil {
			return err
		}
		if err := prefer(r, defaultSource); err != nil {
			return err
		}
	}
	return nil
}
