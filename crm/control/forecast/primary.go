package forecast

import (
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file handles services that follow a primary database which another program chooses. Any node may become the primary, so
// the simulation lets the "is primary" check pass everywhere. Whatever still blocks the service is a real cause.

// withAnyPrimary returns the cluster in which some checks pass on all nodes that have a result.
func withAnyPrimary(s *status.Status, checks []catalog.Check) *status.Status {
	if len(checks) == 0 {
		return s
	}
	doc, err := cib.FromRoot(s.Source)
	if err != nil {
		return s
	}
	for _, c := range checks {
		for _, node := range c.Nodes(resources.Failing) {
			doc = withAttributes(doc, node, s.Now,
				command.AttrChange{Name: c.Attribute, Value: string(resources.Passing)})
		}
	}
	return status.Unpack(doc.Root(), s.Now)
}

// leaveToPrimary removes the target node and the wait from such a service's forecast, since the other program decides.
func (s *Service) leaveToPrimary(checks []catalog.Check) {
	if c, follows := catalog.Followed(checks, s.Name); follows && s.Cause.Reason == "" {
		s.Cause = Cause{Reason: FollowsPrimary, Subject: c.Resource.BaseID}
		s.To, s.WaitMS = "", 0
	}
}
