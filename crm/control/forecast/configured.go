package forecast

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/crm/control/division"
	"systole/crm/control/planner"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file judges a configuration by itself, as if all nodes were online and nothing had failed.

// Blockers lists what would keep the cluster from proving that a lost node has stopped, such as a missing fence device.
func Blockers(v *effective.View, devices Devices) (causes []Cause) {
	doc, err := allOnline(withoutServices(v), nil, v.Now)
	if err != nil {
		return nil
	}
	c, err := Read(Facts{Status: status.Unpack(doc.Root(), v.Now), Devices: devices})
	if err != nil || len(c.online) < 2 {
		return nil
	}
	for _, name := range c.online {
		node, _ := c.s.Node(name)
		cause := c.Blocker(name)
		exempt := isWitness(node) || !controller.WantsFencing(node.Attributes)
		if cause.Reason != "" && !exempt && !slices.Contains(causes, cause) {
			causes = append(causes, cause)
		}
	}
	return causes
}

// withoutServices returns the configuration. From a large one it removes all resources except for fence devices.
func withoutServices(v *effective.View) *cib.Element {
	configuration := v.Config.Source.Child("configuration")
	if canSimulate(len(v.Resources()), len(v.Config.Nodes)) || len(v.Resources()) == 0 {
		return configuration
	}
	fences := map[string]bool{}
	for _, r := range v.Resources() {
		if r.Agent().Class == resources.ClassStonith {
			fences[r.Outermost().ID] = true
		}
	}
	section := configuration.Child("resources")
	kept := slices.DeleteFunc(slices.Clone(section.Children()), func(e *cib.Element) bool { return e.Name() != "template" && !fences[e.ID()] })
	return configuration.ReplaceChild(slices.Index(configuration.Children(), section), section.WithChildren(kept...))
}

// Configured returns the forecast for a configuration once all its resources have started. It is empty if the configuration is
// too large to simulate. Its failover times do not include stop timeouts.
func Configured(v *effective.View, devices Devices) Forecast {
	if !canSimulate(len(v.Resources()), len(v.Config.Nodes)) {
		return Forecast{}
	}
	var scores []command.AttrChange // promotion scores, which no agent sets in a simulation
	for _, id := range division.PrimitivesIn(v.Config.Resources...) {
		scores = append(scores, command.AttrChange{Name: "master-" + id, Value: "1"})
	}
	doc, err := allOnline(v.Config.Source.Child("configuration"), scores, v.Now)
	if err != nil {
		return Forecast{}
	}
	// Without agents, nothing sets the attributes that rules ask for, such as pingd.
	root := withoutConstraints(doc.Root(), func(e *cib.Element) bool { return e.Child("rule") != nil || model.ByHand(e) })
	rounds := planner.Settle(root, v.Now, maxRounds)
	return Make(Facts{Status: status.Unpack(rounds[len(rounds)-1].CIB, v.Now), Devices: devices, configOnly: true})
}

func allOnline(configuration *cib.Element, attributes []command.AttrChange, now time.Time) (*cib.CIB, error) {
	doc, err := cib.FromRoot(cib.Empty().Root().With("have-quorum", "1").WithChildren(configuration, cib.New("status")))
	if err != nil {
		return nil, err
	}
	for node := range command.ClusterNodes(doc) {
		u := command.NodeUpdate{Node: node.Get("uname"), NodeID: node.ID(), Standing: command.Standing{Online: true, Expected: true}}
		doc = applied(doc, u.Entries(command.OwnEntry("", u.Node, now))...)
		doc = withAttributes(doc, u.Node, now, attributes...)
	}
	return doc, nil
}
