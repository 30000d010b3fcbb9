package division

import (
	"systole/crm/config/options"
	"systole/crm/consensus/lease"
)

// EndPolicy returns what a node must do when its lease ends. That is no-quorum-policy, except where nobody would start the
// resources again: ignore in maintenance, and freeze instead of a stop if all that runs there is unmanaged.
func EndPolicy(o options.Options, onlyUnmanaged bool) lease.Policy {
	p, _ := lease.ParsePolicy(o.NoQuorumPolicy())
	switch {
	case o.Maintenance():
		return lease.PolicyIgnore
	case onlyUnmanaged && (p == lease.PolicyStop || p == lease.PolicyDemote):
		return lease.PolicyFreeze
	}
	return p
}
