package verify

import (
	"context"
	"os"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/service/alerts"
	"systole/resources"
)

// alertMeta are the meta attributes that alerts and recipients have.
var alertMeta = []string{"enabled", "timeout", "timestamp-format"}

// alerts checks the alerts and their recipients, and that each alert's program exists on this node.
func (c *checker) alerts(ctx context.Context, agents Agents) {
	for a := range c.conf.Child("alerts").Each("alert") {
		c.attributes(a.ID(), "meta attribute", model.Sets(a, "meta_attributes"), alertMeta)
		for to := range a.Each("recipient") {
			c.attributes(a.ID(), "meta attribute", model.Sets(to, "meta_attributes"), alertMeta)
		}
	}
	for _, t := range alerts.Targets(c.conf, time.Now()) {
		if err := t.Check(); err != nil {
			c.add(cib.Error, t.Alert, "%v", err)
			continue
		}
		if t.IsBuiltin() || agents == nil {
			continue
		}
		if _, err := os.Stat(t.Path); err == nil {
			continue
		}
		severity := cib.Error
		if agents.Elsewhere(ctx, resources.AgentID{Class: "alert", Type: t.Path}) {
			severity = cib.Warning
		}
		c.addFinding(Finding{Severity: severity, Object: t.Alert, Agent: true},
			"%s does not exist on this node; install it on every node, or correct the path", t.Path)
	}
}
