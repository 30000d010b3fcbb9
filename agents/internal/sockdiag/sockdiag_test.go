package sockdiag

import (
	"net"
	"net/netip"
	"testing"

	"systole/agents/internal/nlsock"
)

// accepted returns the server's end of a connection over which five bytes have come.
func accepted(t *testing.T) netip.AddrPort {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		client.Close()
		server.Close()
	})
	client.Write([]byte("hello"))
	server.Read(make([]byte, 1))
	return netip.MustParseAddrPort(l.Addr().String())
}

func TestTheKernelLeavesOutPorts(t *testing.T) {
	wanted, first, second := accepted(t), accepted(t), accepted(t)
	found := map[netip.AddrPort]Socket{}
	foundClient := false // not by its port, which it may share with other clients
	collect := func(s Socket) {
		found[s.Local] = s
		foundClient = foundClient || s.Remote == wanted
	}
	query := Query{States: Connected, NotPorts: []uint16{first.Port(), 1, second.Port()}, Info: true}
	if err := TCP(query, collect); err != nil {
		t.Fatal(err)
	}
	if s := found[wanted]; s.Info.Bytes_received != 5 || s.ReceiveQueue != 4 || s.Inode == 0 || !foundClient {
		t.Errorf("the connection is %+v", s)
	}
	if found[first].Local.IsValid() || found[second].Local.IsValid() {
		t.Errorf("listed %+v and %+v", found[first], found[second])
	}
}

func TestTheKernelSelectsTheLocalEnd(t *testing.T) {
	wanted, other := accepted(t), accepted(t)
	for _, c := range []struct {
		query         Query
		wanted, other bool
	}{
		{Query{Addr: wanted.Addr()}, true, true},
		{Query{Addr: wanted.Addr().Next()}, false, false},
		{Query{Port: wanted.Port()}, true, false},
		{Query{Addr: wanted.Addr(), NotPorts: []uint16{1, other.Port()}}, true, false},
		{Query{Addr: wanted.Addr().Next(), NotPorts: []uint16{1, other.Port()}}, false, false},
	} {
		found := map[netip.AddrPort]bool{}
		c.query.States = Connected
		if err := TCP(c.query, func(s Socket) { found[s.Local] = true }); err != nil {
			t.Fatal(err)
		}
		if found[wanted] != c.wanted || found[other] != c.other {
			t.Errorf("%+v lists %v: %t, and %v: %t", c.query, wanted, found[wanted], other, found[other])
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(append(make([]byte, messageSize), 8, 0, attrInfo, 0, 1, 2, 3, 4))
	f.Add(append(make([]byte, messageSize), nlsock.Attribute(attrInfo, make([]byte, 400))...))
	f.Add([]byte("\x01\x01\x0a\x00inodcookie..\x08\x00\x00\x00/db\x00"))
	f.Fuzz(func(t *testing.T, message []byte) {
		if s, ok := parse(message); ok && !s.Local.IsValid() {
			t.Errorf("no address: %+v", s)
		}
		if s, ok := parseUnix(message); ok && s.Listening && s.Connected {
			t.Errorf("a listener is connected: %+v", s)
		}
	})
}
