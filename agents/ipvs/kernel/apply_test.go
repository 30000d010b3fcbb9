package kernel

import (
	"errors"
	"iter"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/mdlayher/netlink"
	"github.com/mdlayher/netlink/nltest"

	"systole/agents/ipvs/table"
)

// service is the kernel's side of one IPv4 service: it keeps servers, and takes one without a
// family for one of the service's (ip_vs_genl_set_cmd).
type service struct {
	servers []netip.AddrPort
	answers []netlink.Message
}

func (s *service) Close() error                     { return nil }
func (s *service) SetDeadline(time.Time) error      { return nil }
func (s *service) SetReadDeadline(time.Time) error  { return nil }
func (s *service) SetWriteDeadline(time.Time) error { return nil }
func (s *service) Send(m netlink.Message) error     { return s.SendMessages([]netlink.Message{m}) }

func (s *service) Receive() ([]netlink.Message, error) {
	a := s.answers[:1]
	s.answers = s.answers[1:]
	return a, nil
}

func (s *service) ReceiveIter() iter.Seq2[netlink.Message, error] {
	return func(yield func(netlink.Message, error) bool) {
		answers, err := s.Receive()
		yield(answers[0], err)
	}
}

func (s *service) SendMessages(msgs []netlink.Message) error {
	for _, m := range msgs {
		const head = 4 // struct genlmsghdr
		e, err := decodeServer(m.Data[head:], table.IPv4)
		i := slices.Index(s.servers, e.Addr)
		switch cmd := m.Data[0]; {
		case cmd == cmdGetInfo:
			s.answers = append(s.answers, m)
		case err != nil:
			return err
		case cmd == cmdNewDest:
			s.servers = append(s.servers, e.Addr)
		case i < 0:
			refusal, _ := nltest.Error(int(syscall.ENOENT), []netlink.Message{m})
			s.answers = append(s.answers, refusal...)
		case cmd == cmdDelDest:
			s.servers = slices.Delete(s.servers, i, i+1)
		}
	}
	return nil
}

// A tunnel may lead to a server of the other address family; it is changed and deleted as such.
func TestServerOfTheOtherFamily(t *testing.T) {
	kernel := &service{}
	h := &Handle{raw: netlink.NewConn(kernel, nltest.PID)}
	op := table.Op{
		Service: table.Service{Key: table.AddrKey(table.TCP, netip.MustParseAddrPort("192.0.2.10:80"))},
		Server:  table.Server{Addr: netip.MustParseAddrPort("[2001:db8::1]:80"), Forward: table.Tunneling},
	}
	for _, op.Verb = range []table.Verb{table.AddServer, table.SetServer, table.DeleteServer} {
		if err := h.Apply(op); err != nil {
			t.Error(err)
		}
	}
	if len(kernel.servers) > 0 {
		t.Errorf("the kernel still has %v", kernel.servers)
	}
	if err := h.Apply(op); !errors.Is(err, ErrNotFound) {
		t.Errorf("deleted again: %v", err)
	}
}
