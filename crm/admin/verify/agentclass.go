package verify

import (
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/resources"
)

// checkAgentClasses reports settings that an agent's class cannot support: only OCF agents can promote, notify or migrate.
func (c *checker) checkAgentClasses() {
	for _, r := range c.view.Resources() {
		meta := c.view.Meta(r)
		if r.Kind == model.Clone {
			c.instances(r, meta)
		}
		if r.Kind != model.Primitive || r.Class == "" || r.Agent().Class == resources.ClassOCF {
			continue
		}
		clone, cloned := c.view.Cloned(r)
		bundle := r.Outermost().Bundle
		inPromotable := clone.Promotable || bundle != nil && effective.Number(bundle.PromotedMax) > 0
		if inPromotable && effective.TruthOr(meta["promotable"], true) {
			c.add(cib.Error, r.ID, "%s is promotable, but its agent (%s) is not an OCF agent and cannot be promoted; choose an OCF agent (crm ra list ocf), or use a plain clone", r.Outermost().ID, r.Agent())
		}
		if cloned && cib.True(meta["notify"]) && !effective.Any([]*model.Resource{r.Outermost()}, isOCF) {
			c.add(cib.Warning, r.ID, "notify=true has no effect, because %s is not an OCF agent and cannot receive notifications", r.Agent())
		}
		if cib.True(c.view.Values(r.Source, "meta_attributes")["allow-migrate"]) {
			c.add(cib.Warning, r.ID, "allow-migrate=true is set, but %s is not an OCF agent and cannot migrate; delete the attribute", r.Agent())
		}
	}
}

func isOCF(r *model.Resource) bool { return resources.Class(r.Class) == resources.ClassOCF }

// instances checks that a clone can have the instances that it asks for.
func (c *checker) instances(r effective.Resource, meta map[string]string) {
	clone := effective.ReadClone(r.Resource, meta, len(c.nodes))
	fails := Finding{Severity: cib.Warning, Object: r.ID, Fails: true}
	switch {
	case clone.Unique: // the agent can distinguish instances, so any number of them works
	case cib.True(meta["globally-unique"]):
		c.addFinding(fails, "globally-unique=true is ignored, because an init script or a systemd unit cannot distinguish between instances: choose an OCF agent, or delete the attribute")
	case clone.NodeMax > 1:
		c.addFinding(fails, "clone-node-max=%d is ignored: running several instances on one node requires globally-unique=true and an OCF agent", clone.NodeMax)
	}
}
