package node

import (
	"systole/crm/control/pair"
	"systole/crm/node/leaseholder"
)

// rules are safety rules of the node that a simulation may switch off, to check that it notices the missing rule. The zero
// value keeps all of them. Nothing but tests may set one.
type rules struct {
	ordersNeverExpire bool // a node carries out an order however late it comes
	fencesAtOnce      bool // a DC fences a node at once, also if the silence may be its own fault
	unannounced       bool // the target of a live migration does not learn what will arrive
	forgetsGrants     bool // a DC whose lease had ended forgets the leases that it granted before
	keepsVote         bool // a voter that shuts down does not pass its vote on
	permit            leaseholder.Rules
	pair              pair.Rule
}
