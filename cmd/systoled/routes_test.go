package main

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"systole/conf/release"
	"systole/crm/api"
	"systole/crm/consensus/transport"
	"systole/crm/service/cluster"
	"systole/crm/service/rpc"
	"systole/integration/loopback"
)

// These are the paths below /rpc/cluster/ that released daemons use, so none may be renamed.
const (
	openPaths   = `hello trust adopt renew ca-key enter depart`
	memberPaths = `token remove rotate-keys welcome call-back links use-links
		database dlm/has dlm/conflict drill/boot inspect report/pack secret/since secret/take validate/ask template-job
		fencing/ask fencing/read fencing/write fencing/run fencing/lock
		files/scan files/read files/apply files/named lvs/directors lvs/facts lvs/visitors
		readiness readiness/control readiness/move readiness/needs readiness/ask/usage readiness/ask/skew
		readiness/ask/visit readiness/ask/probe readiness/ask/standby readiness/ask/sync
		readiness/ask/addresses readiness/ask/report readiness/ask/traces readiness/ask/left-behind`
)

// A machine that has joined but never started has a certificate, and is not a member.
func TestNonMemberIsRefusedOnAllButTheOpenPaths(t *testing.T) {
	d := startWitness(t)
	member := clientOf(t, d, d.dir)
	var token cluster.TokenReply
	if err := rpc.AskNode(t.Context(), member, "n1", "/rpc/cluster/token", api.MaxBody, cluster.TokenRequest{}, &token); err != nil {
		t.Fatal(err)
	}
	join := cluster.JoinOptions{Dir: t.TempDir(), Host: d.fabric.Addr(), Token: token.Token, Node: "n2",
		Addr: loopback.Reserve(t).String(), Now: time.Now, Force: true, Version: release.Version()}
	if _, err := cluster.Join(t.Context(), join); err != nil {
		t.Fatal(err)
	}
	dir, err := cluster.OpenDir(join.Dir)
	if err != nil {
		t.Fatal(err)
	}
	nonMember := clientOf(t, d, dir)

	// No route takes a number, so one that admits the sender reports a bad request, and does nothing.
	ask := func(c *http.Client, path string) error {
		return rpc.AskNode(t.Context(), c, "n1", "/rpc/cluster/"+path, api.MaxBody, 1, nil)
	}
	const refusal = "node n2 is not in the cluster yet: start systoled there"
	for path := range strings.FieldsSeq(memberPaths) {
		if err := ask(nonMember, path); api.ExitCode(err) != api.CodePrivilege || err.Error() != refusal {
			t.Errorf("%s, asked by a non-member: got %v, want %q", path, err, refusal)
		}
		if err := ask(member, path); api.ExitCode(err) != api.CodeUsage {
			t.Errorf("%s, asked by a member: got %v, want a bad request", path, err)
		}
	}
	for path := range strings.FieldsSeq(openPaths) {
		if err := ask(nonMember, path); api.ExitCode(err) == api.CodePrivilege || api.ExitCode(err) == api.CodeProtocol {
			t.Errorf("%s is not open to a non-member: %v", path, err)
		}
	}
}

// clientOf returns a client that asks d with the certificate in dir.
func clientOf(t *testing.T, d *daemon, dir *cluster.Dir) *http.Client {
	wire, err := transport.Open(transport.Options{Bind: loopback.Reserve(t).String(), Credentials: dir.Credentials()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { wire.Close() })
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return wire.DialAddr(ctx, d.fabric.Addr(), "n1", transport.ProtoRPC)
	}
	c := &http.Client{Transport: &http.Transport{DialContext: dial}, Timeout: peersTimeout}
	t.Cleanup(c.CloseIdleConnections)
	return c
}
