package templatecmd

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/admin/verify"
	"systole/crm/api/exit"
	"systole/crm/cli/ra"
	"systole/crm/cli/shell"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/service/secret"
	"systole/crm/setup/template"
	"systole/resources"
)

// This file verifies a site's configuration offline, before anything is written or changed.

// offlineAgents lets verification accept missing third-party agents, since the site may be for other machines.
type offlineAgents struct{ *ra.Agents }

func (offlineAgents) Elsewhere(_ context.Context, id resources.AgentID) bool {
	return id.Provider != "systole"
}

// verifySite loads a site into an empty CIB, and verifies it as crm configure verify does. It also returns the secrets
// that the configuration refers to.
func verifySite(ctx context.Context, c *shell.Call, site template.Output) (secrets []string, found []verify.Finding, err error) {
	base, err := loadOffline(ctx, c, site)
	if err != nil {
		return nil, nil, err
	}
	found = verify.Check(ctx, base.Root(), offlineAgents{c.Agents})
	return secretsOf(effective.Read(base.Root(), c.Now())), found, verify.Error(found)
}

// relevantFindings drops the findings about failover if the real cluster has fence devices. Those findings would be wrong,
// because the site was verified in an empty CIB without the devices.
func relevantFindings(cluster template.Cluster, found []verify.Finding) []verify.Finding {
	misjudged := func(f verify.Finding) bool { return cluster.HasFenceDevices && f.Rank == verify.AboutFailover }
	return slices.DeleteFunc(slices.Clone(found), misjudged)
}

// loadOffline loads a site into an empty CIB in memory.
func loadOffline(ctx context.Context, c *shell.Call, site template.Output) (*cib.CIB, error) {
	d := clitext.NewDraft(nil)
	d.Resolve = func(agentType string) (class, provider string) { return c.Agents.Resolve(ctx, agentType) }
	if err := define(d, "node "+strings.Join(site.Nodes, "\nnode ")+"\n"+site.ExistingResources+"\n"+site.Script()); err != nil {
		return nil, err
	}
	empty := cib.Empty().Root()
	return cib.FromRoot(change.With(empty, empty.Child("configuration"), d.Configuration()))
}

// define adds the objects and node attributes of a site's script to a draft.
func define(d *clitext.Draft, script string) error {
	statements, err := clitext.Statements(script)
	for _, s := range statements {
		args := s.Args()
		if len(args) == 0 && slices.Contains([]string{"configure", "node", "commit", "up"}, s.Keyword()) {
			continue // it guides those who run the script with crm -f
		}
		if setsAttribute := s.Keyword() == "attribute" && len(args) == 4 && args[1] == "set"; setsAttribute {
			s = clitext.FromArgs([]string{"node", args[0], "attributes", args[2] + "=" + args[3]})
		}
		mode := clitext.Create
		if s.Keyword() == "alert" { // it outlasts a removal, because other services may rely on it
			mode = clitext.Update
		}
		err = errors.Join(err, d.Define(s, mode))
	}
	return exit.With(exit.Usage, err)
}

// secretsOf returns "RESOURCE PARAMETER" for every reference to a secret.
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
