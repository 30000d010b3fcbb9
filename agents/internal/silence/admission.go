package silence

// This file tells new clients from those that a server was serving already.

// roster has the open connections by cookie, and whether each has had an answer. It is nil until the first sample
// of an episode.
type roster map[uint64]bool

// admissions is what has happened to the roster in one round.
type admissions struct {
	roster   roster
	answered bool // a connection has had its first answer
	left     bool // a connection has ended, perhaps only because its client gave up
	arrived  bool
}

// add takes in a sample. advanced are the connections on which the server has made progress.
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

// admitted tells whether a new client has got in. A server that is not full may accept any number without
// attending to them.
func (a admissions) admitted(full bool) bool { return a.answered || full && a.left && a.arrived }
