package drillrunner

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/agents/support/client"
	"systole/crm/control/catalog"
	"systole/crm/control/drill"
	"systole/crm/planning/status"
	"systole/crm/readiness"
	"systole/crm/service/lvs/directorstate"
)

// This file checks that all web machines of a farm (a load-balanced site) serve after a move. Its virtual IP alone
// would answer even if only the active machine did.

// checkFarm checks that the farm's file share answers, and that its LVS director uses all web machines. It returns a phrase for each.
func (r *run) checkFarm(ctx context.Context, moved drill.Services) (evidence []string, _ error) {
	farm, isFarm := catalog.FarmOf(r.status())
	shareMoved := nodeOf(moved, catalog.Lamp.ID(catalog.ShareIP)) != ""
	siteMoved := nodeOf(moved, catalog.Lamp.ID(catalog.VIP)) != ""
	if !isFarm || (!shareMoved && !siteMoved) {
		return nil, nil
	}
	if shareMoved && farm.Mounters != nil { // Mounters are the nodes that mount the share
		share, open := r.share(farm)
		for _, from := range farm.Mounters {
			if err := r.retry(ctx, answerTimeout, func() error { return r.compare(ctx, from, share, open) }); err != nil {
				return nil, fmt.Errorf("with the files and the database on %s, asked from %s: %w", farm.Active, from, err)
			}
		}
		evidence = append(evidence, "the share answers "+strings.Join(farm.Mounters, ", "))
	}
	webs, err := r.awaitRealServers(ctx)
	if webs != nil {
		evidence = append(evidence, "the director sends visitors to "+strings.Join(webs, ", "))
	}
	return evidence, err
}

// share returns the virtual IP of the file share, and the expected answers: one open port for each of its ports.
func (r *run) share(farm catalog.Farm) (share readiness.VirtualIP, open []client.Answer) {
	for _, f := range readiness.Read(r.CIB().Root(), time.Now()).VirtualIPs() {
		if f.Resource == catalog.Lamp.ID(catalog.ShareIP) {
			share = f
		}
	}
	for _, port := range farm.SharePorts {
		open = append(open, client.Answer{Port: port})
	}
	return share, open
}

// awaitRealServers returns the web machines that get visitors, once the director has found all of them up.
func (r *run) awaitRealServers(ctx context.Context) (served []string, _ error) {
	err := r.retry(ctx, answerTimeout, func() error {
		farm, _ := catalog.FarmOf(r.status())
		all, err := r.Backend.Directors(ctx)
		if err == nil {
			served, err = realServers(all, farm.Webs)
		}
		return err
	})
	return served, err
}

func realServers(all []directorstate.Node, webs []string) (served []string, _ error) {
	id := catalog.Lamp.ID(catalog.Director)
	for _, n := range all {
		for _, d := range n.Directors {
			if status.BaseName(d.Resource) == id && d.Role == control.Active {
				return upIn(d, n.Node, webs)
			}
		}
	}
	return nil, fmt.Errorf("no node has answered for the active director %s", id)
}

// upIn returns the web machines to which the director d sends visitors. It fails if one is down without having been drained.
func upIn(d control.Status, node string, webs []string) (served []string, _ error) {
	for _, v := range d.Services {
		for _, s := range v.Servers {
			if !slices.Contains(webs, s.Node) || s.Drained != "" {
				continue
			}
			if s.State != director.StateUp {
				return nil, fmt.Errorf("the director on %s sends no visitors to %s: %s", node, s.Node, s.Reason)
			}
			served = append(served, s.Node)
		}
	}
	return slices.Compact(slices.SortedFunc(slices.Values(served), status.CompareNames)), nil
}
