package drive

import (
	"net/netip"
	"strings"
	"time"
)

// This file has the steps of the stories that let a standby decay, and run drills.

// Decay is a script that spoils the standby, one that repairs it, and what "crm health" must say in between.
type Decay struct{ Spoil, Repair, Says string }

// Moved is the loss of a file.
func Moved(path, says string) Decay {
	return Decay{"mv " + path + " " + path + ".bak", "mv " + path + ".bak " + path, says}
}

// Ready waits until a check finds that a failover would work.
func (d Driver) Ready(m Machine) {
	d.T.Helper()
	d.Until(m, "crm health --check")
	d.Judge.NextAct()
}

// Spoil expects the first check that finishes after each decay to name it.
func (d Driver) Spoil(active, standby Machine, all ...Decay) {
	for _, decay := range all {
		d.Run(standby, decay.Spoil)
		if verdict := d.finishedCheck(active); strings.HasPrefix(verdict, "OK") || !strings.Contains(verdict, decay.Says) {
			d.T.Errorf("after %s: want a warning with %q", decay.Spoil, decay.Says)
		}
		d.Run(standby, decay.Repair)
		d.Ready(active)
	}
}

// Lose takes the standby's network away, and then its power. The active machine must warn for as long as each lasts.
func (d Driver) Lose(active, standby Machine) {
	const warns = "crm health > /run/checked || true; grep -E '^(WARNING|CRITICAL)' /run/checked"
	standby.PullCable()
	d.Until(active, warns)
	standby.Reconnect()
	d.Ready(active)
	standby.PowerCut()
	d.Until(active, warns)
	d.Must(standby.Boot(d.T.Context()))
	d.Ready(active)
}

// conclusiveCheck repeats a check that a busy node has kept from finishing.
func (d Driver) conclusiveCheck(m Machine) string {
	d.Until(m, "crm health --check > /run/checked || [ $? != 3 ]")
	return d.Run(m, "cat /run/checked")
}

// finishedCheck repeats, once, a check that has run into its deadline, because that one reports the last result of a slow validation.
func (d Driver) finishedCheck(m Machine) string {
	const deadline = 7 * time.Second
	began := time.Now()
	verdict := d.conclusiveCheck(m)
	if time.Since(began) < deadline {
		return verdict
	}
	return d.conclusiveCheck(m)
}

// Drill runs one that must pass, and leave the site healthy.
func (d Driver) Drill(m Machine, options string) {
	d.Run(m, "crm cluster drill --yes "+options)
	d.Run(m, "crm status | grep 'Last drill: *passed'")
	if verdict := d.conclusiveCheck(m); !strings.HasPrefix(verdict, "OK") {
		d.Judge.GiveUp(d.T, "after the drill: want OK, got\n%s", verdict)
	}
}

// AtHome checks that a drill has left the address where it was, and no constraint.
func (d Driver) AtHome(home Machine, address netip.Addr) {
	d.Run(home, "ip address | grep -F "+address.String()+"/; if cibadmin --query --scope constraints | grep drill; then exit 1; fi")
}
