package sockdiag

import (
	"net"
	"net/netip"
	"testing"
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
	query := Query{States: Connected, NotPorts: []uint16{first.Port(), 1, second.Port()}, Info: true}
	if err := TCP(query, func(s Socket) { found[s.Local] = s }); err != nil {
		t.Fatal(err)
	}
	if s := found[wanted]; s.Received != 5 || s.ReceiveQueue != 4 || s.Inode == 0 || found[s.Remote].Remote != wanted {
		t.Errorf("the connection is %+v", s)
	}
	if found[first].Local.IsValid() || found[second].Local.IsValid() {
		t.Errorf("listed %+v and %+v", found[first], found[second])
	}
}

func FuzzParse(f *testing.F) {
	f.Add(append(make([]byte, messageSize), 8, 0, attrInfo, 0, 1, 2, 3, 4))
	f.Fuzz(func(t *testing.T, message []byte) {
		if s, ok := parse(message); ok && !s.Local.IsValid() {
			t.Errorf("no address: %+v", s)
		}
	})
}
