package apply

import (
	"context"
	"maps"
	"slices"
	"strings"

	"systole/crm/cib"
	"systole/crm/cli/ra"
	"systole/crm/cli/shell"
	"systole/crm/cli/template"
	"systole/crm/cli/verify"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/service/secret"
	"systole/resources"
)

// This file verifies a site on paper, before anything is written or changed.

// offlineAgents is what this machine knows of agents. Those of others need not be
// installed where a site is only written.
type offlineAgents struct{ *ra.Agents }

func (offlineAgents) Elsewhere(_ context.Context, id resources.AgentID) bool {
	return id.Provider != "systole"
}

// verifySite loads a site into a cluster of its nodes, on paper, and verifies it
// as configure verify does. It returns the secrets the configuration refers to.
func verifySite(ctx context.Context, c *shell.Call, site template.Output) (secrets []string, found []verify.Finding, err error) {
	base, err := loadOffline(ctx, c, site)
	if err != nil {
		return nil, nil, err
	}
	found = verify.Check(ctx, base.Root(), offlineAgents{c.Agents})
	return secretsOf(effective.Read(base.Root(), c.Now())), found, verify.Error(found)
}

// relevantFindings returns those of verifySite's findings that are also true of a real cluster. On paper it lacks its fence devices, so
// its failover is misjudged.
func relevantFindings(cluster template.Cluster, found []verify.Finding) []verify.Finding {
	misjudged := func(f verify.Finding) bool { return cluster.HasFenceDevices && f.Rank == verify.AboutFailover }
	return slices.DeleteFunc(slices.Clone(found), misjudged)
}

// loadOffline loads a site into an empty configuration.
func loadOffline(ctx context.Context, c *shell.Call, site template.Output) (*cib.CIB, error) {
	nodes := "configure\nnode " + strings.Join(site.Nodes, "\nnode ") + "\n" + site.Assumed
	return c.OnPaper(ctx, shell.Script{Name: "nodes", Text: nodes}, shell.Script{Name: "script", Text: "up\n" + site.Script()})
}

// secretsOf are resource and parameter of every reference to a secret.
func secretsOf(v *effective.View) []string {
	var found []string
	for _, r := range v.Resources() {
		params := v.PossibleParams(r)
		for _, name := range slices.Sorted(maps.Keys(params)) {
			if r.Kind == model.Primitive && slices.Contains(params[name], secret.Reference) {
				found = append(found, r.ID+" "+name)
			}
		}
	}
	return found
}
