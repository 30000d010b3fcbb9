package shell

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"systole/crm/admin/verify"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/readiness"
	"systole/crm/service/validate"
	"systole/crm/view/display"
	"systole/resources"
)

// This file has the checks before a commit that go beyond package verify, such as the agents' own validation.

// WarnIfUnfenced warns if the configuration has data that two nodes could write at once, because it lacks fencing.
func (sh *Shell) WarnIfUnfenced(conf *cib.Element) {
	if danger := display.Danger(conf, sh.Now()); danger != "" {
		sh.Warn("%s", danger)
	}
}

// warnOfUnmonitored warns of each service that a change to the running cluster leaves without a monitor operation.
func (sh *Shell) warnOfUnmonitored(before, after *cib.Element) {
	if !sh.Source.Live() {
		return
	}
	oldView, newView := effective.Read(before, sh.Now()), effective.Read(after, sh.Now())
	for _, r := range newView.Resources() {
		if readiness.Unmonitored(newView, r.ID) && !readiness.Unmonitored(oldView, r.ID) {
			sh.Warn(`%s: the cluster will not notice if it fails; add "op monitor interval=10s"`, r.ID)
		}
	}
}

// validateWithAgents asks the agents on the running cluster to validate the parameters of new and changed resources. It
// returns an error for those that are rejected, and only warns if the result is uncertain.
func (sh *Shell) validateWithAgents(ctx context.Context, before, after *cib.Element) error {
	sh.warnOfUnmonitored(before, after)
	known := map[string]verify.Primitive{}
	for _, p := range verify.Primitives(before) {
		known[p.ID] = p
	}
	var query []validate.Question
	agents := map[string]resources.AgentID{}
	for _, p := range verify.Primitives(after) {
		old, existed := known[p.ID]
		unchanged := existed && old.Agent == p.Agent && maps.Equal(old.Params, p.Params) && maps.Equal(old.Meta, p.Meta)
		canValidate := p.Agent.Class == resources.ClassOCF || p.Agent.Class == resources.ClassSystemd
		if unchanged || p.Varies || !canValidate {
			continue
		}
		agents[p.ID] = p.Agent
		query = append(query, validate.Question{Resource: p.ID, Agent: p.Agent, Params: p.Params, Meta: p.Meta})
	}
	if len(query) == 0 || !sh.Source.Live() {
		return nil
	}
	client, err := sh.Source.Client()
	if err != nil {
		return err
	}
	answers, err := validate.Cluster(ctx, client, query)
	if err != nil {
		sh.Warn("could not ask the resource agents to validate the parameters: %v", err)
		return nil
	}
	var refused []error
	var unasked []string
	for _, a := range answers {
		reason := strings.ReplaceAll(strings.TrimSpace(a.Reason), "\n", "; ")
		switch a.Verdict {
		case validate.Refused:
			refused = append(refused, exit.Errorf(exit.Config, "%s: %s cannot run with these parameters: %s", a.Resource, agents[a.Resource], reason))
		case validate.Inconclusive:
			sh.Warn("%s: the agent %s reports a possible problem on %s: %s", a.Resource, agents[a.Resource], a.Node, reason)
		case validate.Unasked:
			unasked = append(unasked, a.Resource)
		}
	}
	slices.Sort(unasked)
	if len(unasked) > 0 {
		sh.Warn("the parameters of %s were not validated, because no agent responded", strings.Join(unasked[:min(len(unasked), warningsShown)], ", "))
	}
	return errors.Join(refused...)
}
