package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// The account for the console of a demo that is kept running. Only this machine can reach it.
const (
	account  = "demo"
	password = "a demo is for everybody"
)

// openControlSocket opens a port on this machine for the console. The lab has its own network, but it can use a port that was opened
// outside.
func openControlSocket() (*os.File, error) {
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(nscluster.ConsolePort)))
	if err != nil {
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return nil, err
	}
	defer l.Close()
	return l.(*net.TCPListener).File()
}

func controlListener() (net.Listener, error) { return net.FileListener(netlab.Inherited(0)) }

// controlAddr is the address for the browser.
func controlAddr() string {
	l, err := controlListener()
	if err != nil {
		return err.Error()
	}
	defer l.Close()
	return l.Addr().String()
}

// openConsole creates the account, which may do everything, and connects browsers to the first running node.
func (s *story) openConsole(ctx context.Context) error {
	n := s.c.Nodes[0]
	bin, err := binDir()
	if err != nil {
		return err
	}
	if err := s.c.Configure(ctx, "role all write cib\nacl_target "+account+" all\nproperty enable-acl=true\n"); err != nil {
		return err
	}
	if out, err := n.Run(ctx, nscluster.Env(bin, n.Dir), "sh", "-c", "echo '"+password+"' | crm console passwd "+account); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	l, err := controlListener()
	if err != nil {
		return err
	}
	go func() {
		for {
			from, err := l.Accept()
			if err != nil {
				return // the demo ends
			}
			go s.lead(from)
		}
	}()
	return nil
}

// lead connects a browser to the console of a node.
func (s *story) lead(from net.Conn) {
	defer from.Close()
	for _, n := range s.c.Nodes {
		to, err := net.DialTimeout("tcp", net.JoinHostPort(n.Addr.String(), strconv.Itoa(nscluster.ConsolePort)), 300*time.Millisecond)
		if err != nil {
			continue
		}
		defer to.Close()
		go func() {
			_, _ = io.Copy(to, from)
			to.Close()
		}()
		_, _ = io.Copy(from, to) // ends when one side has closed the connection
		return
	}
}

// power carries out "systole-demo cut" and "systole-demo boot".
func (s *story) power(verb, node string) error {
	n := s.c.Node(node)
	switch {
	case n == nil:
		return fmt.Errorf("there is no node %s", node)
	case verb == "cut" && n.Running():
		n.PowerCut()
		return nil
	case verb == "boot" && !n.Running():
		return s.c.Boot(n)
	}
	return fmt.Errorf("%s has power: %t", node, n.Running())
}
