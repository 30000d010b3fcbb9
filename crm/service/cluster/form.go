package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
)

// This file lets two machines that share a secret form a cluster, without a person copying a join token. The founder creates
// the cluster, and sends a token over TLS that the secret authenticates. The other machine then joins with that token.

// FormOptions are the arguments of [Form].
type FormOptions struct {
	Dir     string // cluster directory; must hold no cluster yet
	Cluster string
	Node    string
	Addr    netip.AddrPort // of this machine
	Peer    netip.AddrPort // of the other one
	Secret  Secret         // from ReadFormSecret
	Version string         // of the program
	User    string         // who does it, for the audit record
	Now     func() time.Time
	Force   bool // as in JoinOptions
}

const (
	formInterval = 500 * time.Millisecond // between attempts
	formExchange = 10 * time.Second       // for one connection, during which both sides write to their disks
	formReceipt  = "\n"                   // what the joining machine sends once it has saved the token
)

// Form waits until the peer calls Form too, or ctx ends. The machine with the lower address is the founder, and returns once it
// has created the cluster. The other machine returns when it has joined, which needs the founder's daemon to be started.
func Form(ctx context.Context, o FormOptions) (Report, error) {
	if err := CheckName(o.Cluster); err != nil {
		return Report{}, refuse(api.CodeUsage, "cluster name: %v", err)
	}
	if err := checkNode(o.Node, o.Addr.String()); err != nil {
		return Report{}, err
	}
	config, err := o.tlsConfig()
	if err != nil {
		return Report{}, err
	}
	d, err := makeDir(o.Dir)
	if err != nil {
		return Report{}, err
	}
	f := forming{o, d, config}
	if o.Addr.Compare(o.Peer) > 0 {
		return f.retry(ctx, func() (Report, error) { return f.joinFounder(ctx) })
	}
	l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(o.Addr))
	if err != nil {
		return Report{}, refuse(api.CodeUnavailable, "cannot wait for the other machine: %v", err)
	}
	defer l.Close()
	return f.retry(ctx, func() (Report, error) { return f.createAsFounder(ctx, l) })
}

type forming struct {
	FormOptions
	dir    *Dir
	config *tls.Config
}

// retryable marks an error after which forming.retry tries again.
func retryable(err error) error { return refuse(api.CodeTemporary, "%v", err) }

// retry repeats an attempt while the peer is not ready.
func (f forming) retry(ctx context.Context, attempt func() (Report, error)) (Report, error) {
	for {
		report, err := attempt()
		if !slices.Contains([]int{api.CodeTemporary, api.CodeNoDC}, api.ExitCode(err)) {
			return report, err
		}
		if !wake.Sleep(ctx, formInterval) {
			return Report{}, refuse(api.CodeTimeout, "no cluster was formed, because %s did not take part: run the same command with the same secret "+
				"there, and open the port for TCP and UDP (last attempt: %v)", f.Peer, err)
		}
	}
}

// checkPeerNotMember fails if a daemon responds at the peer's address. Such a peer would never run Form, so waiting is useless.
func (f forming) checkPeerNotMember(ctx context.Context) error {
	_, err := transport.DialJoin(ctx, f.Peer.String(), transport.Fingerprint{}) // no CA has this fingerprint
	if !errors.Is(err, transport.ErrWrongCA) {
		return nil
	}
	return refuse(api.CodeExists, `%s is already in a cluster, so no new one was formed. To add this machine, run "crm cluster remove %s" there `+
		`if it was a member before, then "crm cluster token" there, and "crm cluster join %[1]s --start" here`, JoinHost(f.Peer.String()), f.Node)
}

// createAsFounder creates the cluster if the peer connects, and hands the peer a join token.
func (f forming) createAsFounder(ctx context.Context, l *net.TCPListener) (Report, error) {
	c, err := f.accept(ctx, l)
	if err != nil {
		if err := f.checkPeerNotMember(ctx); err != nil {
			return Report{}, err
		}
		return Report{}, retryable(err)
	}
	defer c.Close()
	o := InitOptions{Dir: f.Dir, Cluster: f.Cluster, Node: f.Node, Addr: f.Addr.String(), User: f.User, Now: f.Now()}
	return createCluster(o, firstCIB(f.Cluster, f.Node), "form", func(d *Dir, t Trust) error { return f.invite(c, d, t) })
}

// accept returns the first waiting connection that knows the secret.
func (f forming) accept(ctx context.Context, l *net.TCPListener) (net.Conn, error) {
	if err := l.SetDeadline(time.Now().Add(formInterval)); err != nil {
		return nil, err
	}
	for {
		raw, err := l.Accept()
		if err != nil {
			return nil, err
		}
		c := tls.Server(raw, f.config)
		if c.SetDeadline(time.Now().Add(formExchange)) == nil && c.HandshakeContext(ctx) == nil {
			return c, nil
		}
		c.Close()
	}
}

// invite sends the peer a join token for the new cluster, waits for its receipt, and then stores the token.
func (f forming) invite(c net.Conn, d *Dir, trust Trust) error {
	cas, err := trust.certificates()
	if err != nil {
		return err
	}
	t := newToken(f.Node, transport.FingerprintOf(cas[0]))
	if _, err := fmt.Fprintln(c, t.text()); err != nil {
		return retryable(err)
	}
	if _, err := io.ReadFull(c, make([]byte, len(formReceipt))); err != nil {
		return retryable(err)
	}
	if err := d.writeJSON(fileTokens, []tokenRecord{t.record(f.Now().Add(MaxTokenLife))}); err != nil {
		return err
	}
	return d.write(fileFormPeer, []byte(f.Peer.String()))
}

// joinFounder joins with the saved token if the founder's daemon responds. Otherwise it fetches a token, for a retry.
func (f forming) joinFounder(ctx context.Context) (Report, error) {
	token, err := f.dir.read(fileFormToken, false)
	if err != nil {
		return Report{}, err
	}
	if token == nil {
		if err := f.checkPeerNotMember(ctx); err != nil {
			return Report{}, err
		}
	} else {
		report, err := Join(ctx, JoinOptions{Dir: f.Dir, Host: f.Peer.String(), Token: string(token), Node: f.Node, Addr: f.Addr.String(),
			Version: f.Version, User: f.User, Now: f.Now, Force: f.Force})
		if api.ExitCode(err) != api.CodeNotConnected { // the founder's daemon is running
			return report, err
		}
	}
	if err := f.fetchToken(ctx); err != nil {
		return Report{}, err
	}
	return Report{}, retryable(errors.New("systoled has not started there"))
}

func (f forming) fetchToken(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, formExchange)
	defer cancel()
	dialer := tls.Dialer{Config: f.config}
	c, err := dialer.DialContext(ctx, "tcp", f.Peer.String())
	if errors.Is(err, errOtherSecret) {
		return refuse(api.CodeConfig, "no cluster was formed with %s: %v; give both machines the same ones", f.Peer, errOtherSecret)
	}
	if err != nil {
		return retryable(err)
	}
	context.AfterFunc(ctx, func() { c.Close() })
	token, err := ReadToken(c)
	if err != nil {
		return retryable(errors.New("the connection was lost"))
	}
	if err := f.dir.write(fileFormToken, []byte(token)); err != nil {
		return err
	}
	if _, err := io.WriteString(c, formReceipt); err != nil {
		return retryable(err)
	}
	return nil
}
