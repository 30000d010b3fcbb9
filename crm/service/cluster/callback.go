package cluster

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/transport"
)

// This file tests, before a join, whether the cluster can reach the new node: the new node asks the cluster to connect back to it.

const (
	callBackPath = "/join/call-back"
	greeting     = "systole"
	// A port counts as closed after this many calls, of a second each.
	callAttempts = 4
)

type callBackReply struct {
	Blocked []string `json:"blocked"` // TCP, UDP
}

// checkReachable asks the cluster to connect to this machine by TCP and UDP. It leaves other errors to the join itself.
func checkReachable(ctx context.Context, host string, ca transport.Fingerprint, r joinRequest) error {
	stop, err := listenForCallBack(r.Addr)
	if err != nil {
		return nil // skip the test: behind NAT, this machine cannot listen at its public address
	}
	defer stop()
	reply, err := postJoin[callBackReply](ctx, host, callBackPath, ca, r)
	if api.ExitCode(err) == api.CodeNotConnected {
		return err
	}
	if len(reply.Blocked) == 0 {
		return nil
	}
	return refuse(api.CodeUnavailable, "node %s cannot reach this machine at %s over %s, so it has not joined: open the port in the firewall, and "+
		"repeat the command (the token is still valid); crm -F skips this test", r.Issuer, r.Addr, strings.Join(reply.Blocked, " and "))
}

// listenForCallBack listens at addr until stop is called. It accepts TCP connections, and echoes the greeting over UDP.
func listenForCallBack(addr string) (stop func(), err error) {
	tcp, err := net.Listen("tcp", addr) // no Accept is needed, because the kernel completes the handshake
	if err != nil {
		return nil, err
	}
	udp, err := net.ListenPacket("udp", addr)
	if err != nil {
		tcp.Close()
		return nil, err
	}
	var echo sync.WaitGroup
	echo.Go(func() {
		message := make([]byte, len(greeting))
		for {
			n, from, err := udp.ReadFrom(message)
			if err != nil {
				return
			}
			if string(message[:n]) == greeting {
				_, _ = udp.WriteTo(message, from) // the caller tries again
			}
		}
	})
	return func() {
		tcp.Close()
		udp.Close()
		echo.Wait()
	}, nil
}

// callBack runs the reachability test on the node that issued the token, because no other node can check the token.
func (s *Server) callBack(ctx context.Context, r joinRequest) (reply callBackReply, _ error) {
	if r.Issuer == s.o.Dir.Identity().Node {
		return s.callBackHere(ctx, r)
	}
	if CheckName(r.Issuer) != nil {
		return reply, errNotKnown
	}
	reply, err := askPeer(ctx, s, r.Issuer, callBackRoute, r)
	if err != nil {
		return reply, errNotKnown
	}
	return reply, nil
}

// callBackHere checks the token, and returns the protocols by which the new node cannot be reached.
func (s *Server) callBackHere(ctx context.Context, r joinRequest) (reply callBackReply, _ error) {
	if err := s.o.Dir.checkToken(r, s.o.Now()); err != nil {
		return reply, err
	}
	if err := checkNode(r.Node, r.Addr); err != nil {
		return reply, err
	}
	for _, network := range []string{"tcp", "udp"} {
		if !answersCall(ctx, network, r.Addr) {
			reply.Blocked = append(reply.Blocked, strings.ToUpper(network))
		}
	}
	return reply, nil
}

func answersCall(ctx context.Context, network, addr string) bool {
	for range callAttempts {
		if callOnce(ctx, network, addr) == nil {
			return true
		}
	}
	return false
}

func callOnce(ctx context.Context, network, addr string) error {
	dialer := net.Dialer{Deadline: time.Now().Add(time.Second)}
	c, err := dialer.DialContext(ctx, network, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	if network == "tcp" {
		return nil
	}
	if err := c.SetDeadline(dialer.Deadline); err != nil {
		return err
	}
	if _, err := c.Write([]byte(greeting)); err != nil {
		return err
	}
	_, err = c.Read(make([]byte, len(greeting)))
	return err
}
