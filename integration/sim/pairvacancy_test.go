package sim

import (
	"testing"

	"systole/crm/control/pair"
)

func TestPeerTakesWhatAnIsolatedMachineGivesUp(t *testing.T) {
	for name, o := range map[string]Options{
		"addresses":         duo(addressesAndGateway, firewalled(activeOne, true)),
		"everything":        duo(withEverything, firewalled(idleOne, true)),
		"fencing":           duo(&mode{true, pair.Addresses, true}, firewalled(activeOne, true)),
		"the taker reloads": duo(addressesAndGateway, takerRestarts(false)),
		"the taker reboots": duo(addressesAndGateway, takerRestarts(true)),
	} {
		o.deadlines.tied = true
		playOnce(t, name, o)
	}
}

func TestBlockedPortIsNoVacancy(t *testing.T) {
	o := duo(addressesAndGateway, blockedLAN)
	o.lan = true
	playOnce(t, "addresses", o)
}
