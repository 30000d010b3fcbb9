package relay

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"systole/agents/internal/childproc"
)

// This file is the relay's process. The agent starts this program again, and agents.RunChild then calls Child.

// ChildName is the value of the environment variable SYSTOLE_CHILD for the relay, and the name of its process.
const ChildName = "systole-" + name

const nobody = 65534

// Child relays until a signal ends the process. It returns the exit status if it cannot begin.
func Child() int {
	var c config
	var listeners []net.Listener
	began := childproc.Begin(kind, func(settings config) (err error) {
		c = settings
		listeners, err = c.open()
		return err
	})
	if !began {
		return 1
	}
	var all sync.WaitGroup
	for i, l := range listeners {
		all.Go(func() { c.serve(l, c.To[i]) })
	}
	all.Wait()
	return 1
}

// open creates the listening sockets, and then gives up root.
func (c config) open() (listeners []net.Listener, err error) {
	syscall.Umask(0) // every local user may connect to the Unix sockets
	for _, e := range c.Listen {
		l, err := e.listen()
		if err != nil {
			return nil, err
		}
		listeners = append(listeners, l)
	}
	return listeners, dropRoot()
}

// dropRoot switches to the user nobody, because a database admits whoever connects to its Unix socket as root.
func dropRoot() error {
	if os.Geteuid() != 0 {
		return nil
	}
	if err := errors.Join(syscall.Setgroups(nil), syscall.Setgid(nobody), syscall.Setuid(nobody)); err != nil {
		return fmt.Errorf("cannot switch to the user nobody: %w", err)
	}
	return nil
}

func (c config) serve(l net.Listener, to endpoint) {
	for {
		client, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // out of descriptors
			time.Sleep(attemptPause)
		case c.admits(client.RemoteAddr()):
			go c.relay(client, to)
		default:
			client.Close()
		}
	}
}

func (c config) admits(from net.Addr) bool {
	tcp, isTCP := from.(*net.TCPAddr)
	return !isTCP || tcp.IP.IsLoopback() || slices.Contains(c.Allow, tcp.AddrPort().Addr().Unmap())
}

func (c config) relay(client net.Conn, to endpoint) {
	defer client.Close()
	server, err := to.dial(c.Wait)
	if err != nil {
		return
	}
	defer server.Close()
	var other sync.WaitGroup
	other.Go(func() { forward(server, client) })
	forward(client, server)
	other.Wait()
}

// forward copies one direction. At EOF it half-closes, so that the other direction goes on. On an error, it closes both sockets.
func forward(to, from net.Conn) {
	_, err := io.Copy(to, from)
	if err == nil {
		err = to.(interface{ CloseWrite() error }).CloseWrite()
	}
	if err != nil {
		to.Close()
		from.Close()
	}
}
