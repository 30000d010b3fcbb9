package hangcheck

// This file finds out whether a server that does not answer the monitor still lets new clients in.

// roster maps each open connection's cookie (its kernel ID) to whether the server has answered on it. It is nil at first.
type roster map[uint64]bool

// admissions records how the set of open connections has changed during one round.
type admissions struct {
	roster   roster
	answered bool // a connection has had its first answer
	left     bool // a connection has ended, perhaps only because its client gave up
	arrived  bool // a new connection has been accepted
}

// add compares the open client connections with those of the previous sample. advanced is the set of connections on which the
// server has made progress, and closed is the set of those that the server itself has closed.
func (a *admissions) add(clients map[uint64]socket, advanced, closed map[uint64]bool) {
	before := a.roster
	a.roster = roster{}
	if before == nil {
		for id, c := range clients {
			a.roster[id] = c.written > 0
		}
		return
	}
	for id, hadAnswer := range before {
		if _, open := clients[id]; !open {
			a.left = true
			a.answered = a.answered || closed[id] && !hadAnswer
		}
	}
	for id, c := range clients {
		hadAnswer, known := before[id]
		firstAnswer := !hadAnswer && advanced[id] && c.turn != thisEnd
		a.arrived = a.arrived || !known
		a.answered = a.answered || firstAnswer
		a.roster[id] = hadAnswer || firstAnswer
	}
}

// admitted reports whether a new client got an answer or, if the server is full, replaced a client that left. Merely accepting
// connections proves nothing, because a deadlocked server may do that too.
func (a admissions) admitted(full bool) bool { return a.answered || full && a.left && a.arrived }
