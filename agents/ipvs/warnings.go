package ipvs

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"systole/agents/internal/ocferr"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/agents/support/check"
	"systole/resources"
	"systole/resources/plaintext"
)

// This file turns the state of the real servers into the monitor's warning. It never fails a monitor.

// namedInWarning is how many services a warning names, and how many servers of each.
const namedInWarning = 3

// checkServers returns the warning for what the director's process reports now.
func (i instance) checkServers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, i.halfTime(ctx))
	defer cancel()
	st, err := i.ask(ctx, control.Request{Do: control.Show})
	if err != nil {
		return fmt.Errorf("the state of the real servers is unknown: %w", err)
	}
	return serverWarning(st, func(v director.Virtual) bool { return i.acceptsConnections(ctx, v) })
}

// serverWarning returns warnings about the services that cannot serve any client or, if there are none, about those that are
// impaired. accepts reports whether one of a service's real servers accepts TCP connections.
func serverWarning(st control.Status, accepts func(director.Virtual) bool) error {
	var unserved, impaired []error
	onlyStarting := true // every service without a server may just be waiting for the cluster to start one
	for _, v := range st.Services {
		failed := v.Failed()
		hasServer := v.HasLiveServer() || v.Panic && accepts(v)
		switch {
		case st.Role != control.Active:
			if !hasServer && failed != nil {
				unserved = append(unserved, ocferr.NeedsAdminf("the standby director has no live server for %s%s", v.Service, describe(failed)))
			}
		case !hasServer && v.Sorry == "":
			onlyStarting = onlyStarting && v.Settling && failed == nil && !slices.ContainsFunc(v.Servers, isDownOutsideCluster)
			unserved = append(unserved, ocferr.Outage(fmt.Errorf("%s has no live server%s", v.Service, describe(failed))))
		case v.Settling && failed == nil: // its servers are probably still starting: no warning
		case v.Sorry != "":
			impaired = append(impaired, ocferr.Advisef("%s sends its clients to the sorry server %s%s", v.Service, v.Sorry, describe(failed)))
		case v.Panic:
			impaired = append(impaired, ocferr.Advisef("%s ignores its checks, because too many fail%s", v.Service, describe(failed)))
		case failed != nil:
			impaired = append(impaired, ocferr.Advisef("%s still serves%s", v.Service, describe(failed)))
		}
	}
	if unserved == nil {
		return ocferr.Warnings(impaired[:min(len(impaired), namedInWarning)]...)
	}
	warning := ocferr.Warnings(unserved[:min(len(unserved), namedInWarning)]...)
	if onlyStarting && st.Role == control.Active {
		return ocferr.WithAdvice(resources.AdviceWait, warning)
	}
	return warning
}

// isDownOutsideCluster reports whether a server is down and is not on a cluster node, so the cluster cannot be starting it.
func isDownOutsideCluster(s director.Server) bool {
	return s.State == director.StateDown && s.Node == ""
}

// describe returns the end of a warning: the failed servers, and a remedy.
func describe(failed []director.Server) string {
	if failed == nil {
		return `; "crm lvs status" shows its real servers`
	}
	var each []string
	for _, s := range failed {
		each = append(each, s.Server+" is down ("+s.Reason+")")
	}
	return "; " + plaintext.Some(each, namedInWarning) + "; repair the server or its check, or give it weight=0"
}

// acceptsConnections reports whether a real server completes a TCP handshake. If one does, a director that
// ignores its checks serves clients.
func (i instance) acceptsConnections(ctx context.Context, v director.Virtual) bool {
	cfg, _ := load(i.setup) // the monitor reports an error
	var from sources
	from.configure(cfg)
	spec, _ := check.Parse(string(check.TCP))
	ctx, cancel := context.WithTimeout(ctx, spec.Timeout)
	defer cancel()
	var accepted atomic.Bool
	var probes sync.WaitGroup
	for _, s := range v.Servers {
		target, _ := netip.ParseAddrPort(s.Server) // without a port, there is no prober
		if ask, err := from.prober(check.Check{Target: target, Spec: spec}); err == nil && s.Weight > 0 {
			probes.Go(func() {
				if ask(ctx).OK {
					accepted.Store(true)
					cancel()
				}
			})
		}
	}
	probes.Wait()
	return accepted.Load()
}
