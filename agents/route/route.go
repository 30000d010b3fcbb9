// Package route implements two agents through netlink: ocf:systole:Route manages a route, and ocf:systole:IPsrcaddr manages the
// preferred source address of a route.
//
// The kernel's tables are the only state, so everything is idempotent. Route marks its routes with a protocol number,
// and removes no others: the machine may have an equal route of its own, such as its default route.
package route

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/links"
	"systole/agents/internal/ocferr"
	"systole/agents/support/netquery"
	"systole/resources"
)

// ownProtocol marks the routes that Route has added. rtnetlink.h leaves 64 to 185 to anybody; agents/realserver has 83.
const ownProtocol = 84

// Route is the agent of routes. It has no state and is safe for concurrent use.
type Route struct{}

// MetaData returns the agent's OCF metadata as XML.
func (Route) MetaData(context.Context) ([]byte, error) { return RouteMetadata.XML(), nil }

type route struct {
	to      netip.Prefix
	device  string
	gateway netip.Addr
	source  netip.Addr
	table   int
	metric  int  // 0 is the kernel's choice
	onlink  bool // the gateway is on the device, whatever its subnets are
	skip    bool // the parameter skip: this node needs no such route
}

// Execute runs one resource operation, such as start, stop or monitor.
func (Route) Execute(ctx context.Context, op resources.Op) resources.Result {
	r, err := readRoute(op.Params)
	if err != nil {
		return ocferr.InvalidParameters(err)
	}
	if r.skip {
		return skipped(op)
	}
	switch op.Action {
	case resources.ActionStart:
		err = r.start()
	case resources.ActionStop:
		err = r.stop()
	case resources.ActionMonitor, "status":
		if op.IsProbe() {
			err = r.require(isOwn) // otherwise a standby's equal route would count as a second copy
		} else {
			err = r.require(isAnybodys) // an equal route does the job too
		}
	case resources.ActionValidateAll:
		_, err = r.toNetlink()
	default:
		err = ocferr.Unsupported("Route", op.Action)
	}
	return ocferr.Result(ctx, err)
}

// skipped returns the result for a skipped route: a probe finds it stopped, and everything else succeeds.
func skipped(op resources.Op) resources.Result {
	if op.IsProbe() {
		return resources.Result{Code: resources.NotRunning}
	}
	return resources.Result{}
}

// Ready returns nil if the route's device is there and switched on, and its gateway is on one of the node's networks.
func (Route) Ready(params map[string]string) error {
	r, err := readRoute(params)
	if err != nil || r.skip {
		return err
	}
	if r.gateway.IsGlobalUnicast() && !r.onlink {
		if ways, _ := netlink.RouteGet(r.gateway.AsSlice()); len(ways) == 0 || ways[0].Gw != nil {
			return links.Unusable("no device has a direct route to %v", r.gateway)
		}
	}
	if r.device == "" {
		return nil
	}
	link, err := links.Find(r.device)
	if err != nil {
		return err
	}
	return links.Up(link)
}

// Watch returns true as soon as the route has gone. It watches devices and addresses too, because the kernel sends no
// event for a route that disappears with one of those.
func (Route) Watch(ctx context.Context, op resources.Op) bool {
	r, err := readRoute(op.Params)
	if err != nil || r.skip {
		<-ctx.Done()
		return false
	}
	gone := func() bool { return ocferr.Is(r.require(isAnybodys), resources.NotRunning) }
	concerns := func(m syscall.NetlinkMessage) bool {
		return m.Header.Type == unix.RTM_DELROUTE || m.Header.Type == unix.RTM_DELADDR || links.ReportsFailure(m)
	}
	return links.AwaitRoute(ctx, r.to, gone, concerns, links.Devices, links.Addresses4, links.Addresses6)
}

func readRoute(params map[string]string) (route, error) {
	v, err := RouteMetadata.Resolve(params)
	if err != nil {
		return route{}, err
	}
	r := route{device: v.String("device"), metric: v.Int("metric"), onlink: v.Bool("onlink"), skip: v.Bool("skip")}
	var errs []error
	problem := func(name string, err error) {
		if err != nil {
			errs = append(errs, RouteMetadata.Wrong(name, "%w", err))
		}
	}
	address := func(name string) netip.Addr {
		if v.String(name) == "" {
			return netip.Addr{}
		}
		a, err := netip.ParseAddr(v.String(name))
		problem(name, err)
		r.device = cmp.Or(r.device, a.Zone())
		return a.Unmap().WithZone("")
	}
	r.gateway, r.source = address("gateway"), address("source")
	family := v.String("family")
	switch family {
	case "ip4", "ip6", "detect":
	default:
		problem("family", fmt.Errorf("%q is not valid: use ip4, ip6 or detect", family))
	}
	if to := v.String("destination"); to == "default" {
		r.to = anywhere(family == "ip6" || family == "detect" && (r.gateway.Is6() || r.source.Is6()))
	} else {
		r.to, err = network(to)
		problem("destination", err)
	}
	for name, a := range map[string]netip.Addr{"gateway": r.gateway, "source": r.source} {
		if a.IsValid() && r.to.IsValid() && a.BitLen() != r.to.Addr().BitLen() {
			problem(name, fmt.Errorf("%v is not in the same address family as %v", a, r.to))
		}
	}
	if family == "ip4" && r.to.Addr().Is6() || family == "ip6" && r.to.Addr().Is4() {
		problem("family", fmt.Errorf("%v is not in address family %s", r.to, family))
	}
	r.table, err = tableNumber(v.String("table"))
	problem("table", err)
	if r.metric < 0 || int64(r.metric) > math.MaxUint32 {
		problem("metric", fmt.Errorf("%d is not between 0 and %d", r.metric, uint32(math.MaxUint32)))
	}
	if r.onlink && (r.device == "" || !r.gateway.IsValid()) {
		problem("onlink", errors.New("requires both the device and gateway parameters"))
	}
	if r.device == "" && !r.gateway.IsValid() && !r.skip {
		problem("device", errors.New("set a device, a gateway or both"))
	}
	return r, errors.Join(errs...)
}

// String describes the route for messages.
func (r route) String() string {
	gateway, source := "", ""
	if r.gateway.IsValid() {
		gateway = r.gateway.String()
	}
	if r.source.IsValid() {
		source = r.source.String()
	}
	return words("route to", r.to.String(), "via", gateway, "dev", r.device, "src", source)
}

func (r route) toNetlink() (netlink.Route, error) {
	n := netlink.Route{Dst: ipNet(r.to), Table: r.table, Family: int(netquery.FamilyOf(r.to.Addr())),
		Protocol: ownProtocol, Priority: r.metric}
	if r.onlink {
		n.SetFlag(netlink.FLAG_ONLINK)
	}
	if r.device != "" {
		link, err := links.Find(r.device)
		if err != nil {
			return n, ocferr.With(resources.ErrInstalled, err)
		}
		n.LinkIndex = link.Attrs().Index
	}
	if r.gateway.IsValid() {
		n.Gw = r.gateway.AsSlice()
	} else {
		n.Scope = unix.RT_SCOPE_LINK
	}
	if r.source.IsValid() {
		n.Src = r.source.AsSlice()
	}
	return n, nil
}

// candidates returns the query for the kernel's routes that may be this one. deviceExists is true also if no device is set.
func (r route) candidates() (q netquery.Routes, deviceExists bool, err error) {
	q = netquery.Routes{Family: netquery.FamilyOf(r.to.Addr()), Table: r.table}
	if r.device == "" {
		return q, true, nil
	}
	link, err := links.Find(r.device)
	if errors.Is(err, links.ErrUnusable) {
		return q, false, nil // a route leaves with its device
	}
	if err != nil {
		return q, false, err
	}
	q.Device = link.Attrs().Index
	return q, true, nil
}

func isOwn(have netquery.Route) bool { return have.Protocol == ownProtocol }

func isAnybodys(netquery.Route) bool { return true }

// find returns a route in the kernel that has the parameters and whose owner counts, or nil.
func (r route) find(ownerCounts func(netquery.Route) bool) (*netquery.Route, error) {
	q, deviceExists, err := r.candidates()
	if !deviceExists {
		return nil, err
	}
	matches := func(have netquery.Route) bool {
		sameHop := sameIP(have.Gateway, r.gateway) && have.Multipath == nil
		sameSource := !r.source.IsValid() || sameIP(have.Source, r.source)
		return r.competesWith(have) && sameHop && sameSource && ownerCounts(have)
	}
	if used, ok := q.Used(r.to); ok && matches(used) {
		return &used, nil
	}
	all, err := q.To(r.to)
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return &all[i], nil
	}
	return nil, err
}

// competesWith reports whether a route to the same destination is of this one's kind and metric.
func (r route) competesWith(have netquery.Route) bool {
	return have.Type == unix.RTN_UNICAST && (r.metric == 0 || have.Metric == r.metric)
}

// start adds the route, unless it is there. It goes in front of a route with the same destination and metric, which stays.
func (r route) start() error {
	n, err := r.toNetlink()
	if err != nil {
		return err
	}
	table := netquery.Routes{Family: netquery.FamilyOf(r.to.Addr()), Table: r.table}
	if table.Unused(r.to) && netlink.RouteAdd(&n) == nil { // fast path: a failover should not wait for a large table to be read
		return nil
	}
	if mine, err := r.find(isOwn); err != nil || mine != nil {
		return err
	}
	err = r.prepend(n, table)
	switch {
	case errors.Is(err, unix.EEXIST) && r.require(isAnybodys) == nil:
		return nil // IPv6 takes no second copy of the machine's own route, which does the job
	case errors.Is(err, unix.EEXIST):
		return fmt.Errorf("%v: another route to that destination has the same metric; set a lower one", r)
	case errors.Is(err, unix.ENETUNREACH), errors.Is(err, unix.EHOSTUNREACH):
		return ocferr.Errorf(resources.ErrInstalled, "%v: the gateway is not reachable through any device that is up", r)
	case err != nil:
		return fmt.Errorf("%v: %w", r, err)
	}
	return nil
}

// usualMetric6 is what the kernel gives an IPv6 route that names no metric.
const usualMetric6 = 1024

func (r route) prepend(n netlink.Route, table netquery.Routes) error {
	if r.to.Addr().Is4() {
		return netlink.RouteAddEcmp(&n) // despite its name, this is "ip route prepend"
	}
	if r.metric == 0 {
		// IPv6 would merge two routes of one metric into one with two next hops, so only a lower metric can go in front.
		others, err := table.To(r.to)
		if err != nil {
			return err
		}
		n.Priority = usualMetric6
		for _, other := range others {
			n.Priority = min(n.Priority, max(1, other.Metric-1)) // the kernel would turn 0 into the usual metric
		}
	}
	return netlink.RouteAdd(&n)
}

// stop removes every route of ours that matches the parameters. If no metric is configured, there may be several.
func (r route) stop() error {
	const mostCopies = 16
	for range mostCopies {
		mine, err := r.find(isOwn)
		if err != nil || mine == nil {
			return err
		}
		if err := mine.Delete(); err != nil {
			return fmt.Errorf("%v: %w", r, err)
		}
	}
	return fmt.Errorf("the %v is still there after its removal", r)
}

// require returns the error "not running" unless find has a result.
func (r route) require(ownerCounts func(netquery.Route) bool) error {
	found, err := r.find(ownerCounts)
	if err == nil && found == nil {
		err = ocferr.Errorf(resources.NotRunning, "no %v", r)
	}
	return err
}
