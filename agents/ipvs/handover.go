package ipvs

import (
	"errors"
	"slices"

	"systole/agents/ipvs/connsync"
	"systole/agents/ipvs/control"
	"systole/agents/ipvs/table"
)

// This file sends the whole connection table to the other directors: at a demotion, and when a standby has started. The kernel's
// sync daemon does not suffice. It is up to 3 s late, omits handshakes, and never repeats a quiet connection.

// syncGroup is the part of connsync.Socket that the reconciler uses. Tests replace it.
type syncGroup interface {
	SendTable([]table.Connection, []table.Entry, connsync.Pace) error
	RequestTable()
	OnRequest(func())
	Close() error
}

// joinedGroup is the multicast group of a sync daemon. The zero value is none.
type joinedGroup struct {
	syncGroup
	daemon table.Daemon
}

// exchangeTables keeps the director in its sync daemon's group, and has a standby that has just started ask for the connections.
// An error here fails nothing, because the director forwards anyway.
func (k *reconciler) exchangeTables() {
	running, _ := k.kernel.Daemons() // syncDaemons has reported an error
	if k.setup.Sync == nil || len(running) == 0 {
		k.leaveGroup()
		return
	}
	daemon := running[0] // as the kernel has it, with the default group and port
	daemon.State = 0
	if k.joined.daemon != daemon || k.missesTable { // the interface may have been recreated
		k.leaveGroup()
		k.joinGroup(daemon)
	}
	if k.missesTable && k.joined.syncGroup != nil {
		k.group.Go(k.joined.RequestTable)
	}
	k.missesTable = false
}

func (k *reconciler) joinGroup(daemon table.Daemon) {
	k.joined.daemon = daemon
	group, err := k.openSync(daemon)
	if err != nil {
		k.events.add("a planned move may reset connections: " + err.Error())
		return
	}
	k.joined.syncGroup = group
	k.group.Go(func() {
		group.OnRequest(func() {
			select {
			case k.tableWanted <- struct{}{}:
			default:
			}
		})
	})
}

func (k *reconciler) leaveGroup() {
	if k.joined.syncGroup != nil {
		k.joined.Close()
	}
	k.joined = joinedGroup{}
}

func (k *reconciler) answerStandby() {
	if k.record.Role == control.Active {
		k.group.Go(k.prepareTable(connsync.Careful))
	}
}

// prepareTable returns a function that sends the connections of this director's services. It may run in another goroutine.
func (k *reconciler) prepareTable(pace connsync.Pace) (send func()) {
	group := k.joined.syncGroup
	if group == nil {
		return func() {}
	}
	services, servicesErr := k.kernel.Services()
	services = slices.DeleteFunc(services, func(e table.Entry) bool { return !slices.Contains(k.record.Owned, e.Key) })
	return func() {
		all, err := k.connections()
		if err := errors.Join(servicesErr, err, group.SendTable(all, services, pace)); err != nil {
			k.events.add("the connections could not be sent to the other director: " + err.Error())
		}
	}
}
