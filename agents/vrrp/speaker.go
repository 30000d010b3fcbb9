package vrrp

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"systole/agents/support/guard"
)

// This file is the speaker: the process that runs VRRP, by feeding the state machine in router.go. It never waits for
// the daemon.

// ChildName is the value of SYSTOLE_CHILD that makes this program a speaker.
const ChildName = "vrrp"

// startupArgs are read from the descriptor argsFD, because a command line or an environment could expose the password.
type startupArgs struct {
	Socket string
	Params map[string]string
}

const argsFD = 3

// speaker is owned by the goroutine of run.
type speaker struct {
	router  *router
	guards  guard.View
	socket  *socket // nil while there is none
	adverts chan received
	callers map[*caller]bool
}

// Child runs a speaker until it gets SIGTERM or its socket file is gone, and returns the exit status.
func Child() int {
	_ = os.WriteFile("/proc/self/comm", []byte(Metadata.Name), 0) // the name in ps, which would be "exe"
	if err := runSpeaker(os.NewFile(argsFD, "orders")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// runSpeaker reads the startup arguments, opens the control socket, and runs the main loop.
func runSpeaker(from io.Reader) error {
	var o startupArgs
	if err := json.NewDecoder(from).Decode(&o); err != nil {
		return fmt.Errorf("cannot read the parameters: %w", err)
	}
	c, err := read(o.Params)
	if err != nil {
		return err
	}
	changed, err := changes()
	if err != nil {
		return err
	}
	term := make(chan os.Signal, 1)
	signal.Notify(term, syscall.SIGTERM)
	syscall.Umask(0o077)
	l, err := net.Listen("unix", o.Socket) // never closed: the file stays, so that claims fail until a stop has removed it
	if err != nil {
		return err
	}
	created, err := os.Stat(o.Socket)
	if err != nil {
		return err
	}
	s := &speaker{router: newRouter(c), adverts: make(chan received), callers: map[*caller]bool{}}
	reachable := func() bool { // without the socket file, the agent could not stop this process
		now, err := os.Stat(o.Socket)
		return err == nil && os.SameFile(now, created)
	}
	s.run(term, changed, accept(l), reachable)
	return nil
}

// run takes a step after each advertisement, request, kernel event or timeout, until term or until reachable is false.
func (s *speaker) run(term <-chan os.Signal, changed <-chan struct{}, calls <-chan *caller, reachable func() bool) {
	for wait := s.step(nil); reachable(); {
		var advert *received
		select {
		case <-term:
			s.step(nil) // if the last address has just gone, this resigns
			return
		case incoming := <-s.adverts:
			advert = &incoming
		case c := <-calls: // a caller is sent once when it connects, and once when it disconnects
			if s.callers[c] {
				delete(s.callers, c)
			} else {
				s.callers[c] = true
			}
		case <-changed:
		case <-time.After(wait):
		}
		wait = s.step(advert)
	}
}

// retryDelay is the pause after the kernel has not answered.
const retryDelay = 10 * time.Millisecond

// step reads the kernel's state, lets the router decide, acts, and returns the time until the next step.
func (s *speaker) step(incoming *received) time.Duration {
	c := s.router.c
	seen, err := c.takeSnapshot(&s.guards)
	if err != nil {
		return retryDelay // if it lasts, the monitor gets no answer
	}
	if seen.problem == "" {
		if err := s.connect(seen.index); err != nil {
			seen.problem = fmt.Sprintf("cannot run VRRP on %s: %v", c.nic, err)
		}
	}
	for caller := range s.callers {
		seen.claimed = seen.claimed || caller.claims
	}
	if incoming != nil && incoming.from == seen.source { // our own advertisement
		incoming = nil
	}
	switch s.router.step(time.Now(), seen.facts, incoming) {
	case nothing:
	case advertise:
		s.socket.send(c.advert, seen.source, c.peers)
	case reassert:
		s.socket.send(c.advert, seen.source, c.peers)
		seen.announce()
	case resign:
		c.priority = resigning
		s.socket.send(c.advert, seen.source, c.peers)
	case remove:
		seen.remove()
	}
	for caller := range s.callers {
		caller.sendStatus(s.router.status)
	}
	if r := s.router; r.State != ready && r.State != fault {
		return time.Until(r.due)
	}
	return time.Second
}

// connect opens a socket if there is none, or if the device was re-created.
func (s *speaker) connect(index int) (err error) {
	if s.socket != nil {
		if s.socket.index == index {
			return nil
		}
		s.socket.Close()
	}
	if s.socket, err = s.router.c.open(index); err == nil {
		go s.socket.receive(s.router.c, s.adverts)
	}
	return err
}
