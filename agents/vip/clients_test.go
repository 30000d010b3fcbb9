package vip

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/frame"
	"systole/agents/internal/nstest"
	"systole/resources"
)

// site is an address with a web server. Its page /slow takes until answer is closed.
type site struct {
	*rig
	params        []string
	address       string
	transition    string
	asked, answer chan struct{}
	occasion      atomic.Int32
}

func newSite(r *rig, ip, port string, params ...string) *site {
	s := &site{rig: r, params: append([]string{"ip=" + ip, "drain_timeout=1m"}, params...), address: net.JoinHostPort(ip, port),
		asked: make(chan struct{}, 1), answer: make(chan struct{})}
	s.occasion.Store(int32(resources.Planned))
	r.run(resources.ActionStart, resources.OK, s.params...)
	l, err := net.Listen("tcp", ":"+port)
	if err != nil {
		r.t.Fatal(err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) {
		s.asked <- struct{}{}
		if q.URL.Path == "/slow" {
			<-s.answer
		}
	})}}
	if port == "443" {
		server.StartTLS()
	} else {
		server.Start()
	}
	return s
}

func (s *site) dial(within time.Duration) (conn net.Conn, err error) {
	s.w.Do(s.t, func() { conn, err = net.DialTimeout("tcp", s.address, within) })
	return conn, err
}

func (s *site) ask(path string) net.Conn {
	conn, err := s.dial(10 * time.Second)
	if err != nil {
		s.t.Fatal(err)
	}
	if conn.RemoteAddr().(*net.TCPAddr).Port == 443 {
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, ClientSessionCache: tls.NewLRUClientSessionCache(1)})
	}
	conn.SetDeadline(time.Now().Add(8 * time.Second))
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: site\r\n\r\n", path)
	<-s.asked
	return conn
}

// stop begins a stop. wait fails if it lasts nearly as long as a silent request is waited for.
func (s *site) stop(timeout time.Duration) (wait func()) {
	done := make(chan resources.Result, 1)
	go func() {
		ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
		defer cancel()
		ctx = resources.WithOccasion(ctx, func() resources.Occasion { return resources.Occasion(s.occasion.Load()) })
		done <- s.a.Execute(resources.WithTransition(ctx, s.transition), op(resources.ActionStop, s.params...))
	}()
	return func() {
		s.t.Helper()
		select {
		case res := <-done:
			if res.Code != resources.OK {
				s.t.Fatalf("stop: %+v", res)
			}
		case <-time.After(6 * time.Second):
			s.t.Fatal("the stop is still waiting")
		}
	}
}

func (s *site) wantPage(conn net.Conn) net.Conn {
	s.t.Helper()
	if _, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
		s.t.Fatalf("no page from %s: %v", s.address, err)
	}
	return conn
}

func (s *site) wantReset(conn net.Conn) {
	s.t.Helper()
	if _, err := io.ReadAll(conn); !errors.Is(err, syscall.ECONNRESET) {
		s.t.Fatalf("no reset from %s: %v", s.address, err)
	}
}

func (s *site) wantOpen(conn net.Conn) {
	s.t.Helper()
	conn.SetDeadline(time.Now().Add(50 * time.Millisecond))
	if _, err := io.ReadAll(conn); !errors.Is(err, os.ErrDeadlineExceeded) {
		s.t.Fatalf("the connection with %s has ended: %v", s.address, err)
	}
}

// A director that is its own real server gets the packets of all clients until its successor announces the address.
func TestFormerDirectorAwaitsItsSuccessor(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	far := r.w.FarSocket(t)
	for i, addr := range []string{"192.0.2.10", "2001:db8::10"} {
		ip, s := netip.MustParseAddr(addr), newSite(r, addr, fmt.Sprint(80+i))
		nstest.IP(t, "link set lo up\naddress add "+addr+" dev lo")
		own := s.ask("/slow")
		r.w.Do(t, func() { // the clients keep this machine's MAC address
			link, err := netlink.LinkByName(r.w.Far)
			if err == nil {
				err = netlink.NeighSet(&netlink.Neigh{
					LinkIndex: link.Attrs().Index, IP: ip.AsSlice(), HardwareAddr: r.w.NearHW, State: netlink.NUD_PERMANENT,
				})
			}
			if err != nil {
				t.Error(err)
			}
		})
		foreign := s.foreignConnection()
		s.stop(time.Minute)()
		stopped := time.Now()

		close(s.answer)
		s.wantPage(own)
		fmt.Fprint(foreign, "more")
		s.wantOpen(foreign)
		if _, err := s.dial(50 * time.Millisecond); err == nil {
			t.Errorf("%s: a connection was accepted that the next director will not know", addr)
		}

		var announcement []byte
		if ip.Is4() {
			announcement = frame.Gratuitous(frame.Request, r.w.FarHW, ip).Marshal()
		} else {
			announcement = frame.Unsolicited(r.w.FarHW, ip, false).Marshal()
		}
		if err := far.Send(announcement); err != nil {
			t.Fatal(err)
		}
		s.wantPage(s.ask("/"))
		if took := time.Since(stopped); took > handoverTimeout-100*time.Millisecond {
			t.Errorf("%s: served only %v after the stop", addr, took)
		}
	}
}

// foreignConnection returns a connection that is open at the client and unknown to this machine.
func (s *site) foreignConnection() (client net.Conn) {
	l, err := net.Listen("tcp", ":0")
	if err != nil {
		s.t.Fatal(err)
	}
	defer l.Close()
	host, _, _ := net.SplitHostPort(s.address)
	_, port, _ := net.SplitHostPort(l.Addr().String())
	s.w.Do(s.t, func() { client, err = net.Dial("tcp", net.JoinHostPort(host, port)) })
	if err != nil {
		s.t.Fatal(err)
	}
	server, err := l.Accept()
	if err != nil {
		s.t.Fatal(err)
	}
	defer server.Close()
	raw, err := server.(*net.TCPConn).SyscallConn()
	if err == nil { // in repair mode, a socket closes without telling its peer
		raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_REPAIR, 1) })
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return client
}

func TestPlannedStopFinishesRequests(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	for _, s := range []*site{newSite(r, "192.0.2.10", "80"), newSite(r, "2001:db8::10", "81"), newSite(r, "192.0.2.11", "443")} {
		slow := s.ask("/slow")
		idle, err := s.dial(10 * time.Second)
		if err != nil {
			t.Fatal(err)
		}
		idle.SetDeadline(time.Now().Add(8 * time.Second))
		wait := s.stop(time.Hour)
		s.wantReset(idle)
		if _, err := s.dial(100 * time.Millisecond); !os.IsTimeout(err) {
			t.Errorf("a new connection to %s is not held back: %v", s.address, err)
		}
		if _, err := net.DialTimeout("tcp", s.address, 5*time.Second); err != nil {
			t.Errorf("a monitor on this machine is held back: %v", err)
		}
		close(s.answer)
		s.wantPage(slow)
		wait()
		r.run(resources.ActionStart, resources.OK, s.params...)
		s.wantPage(s.ask("/"))
	}
}

func TestDrainHasAnEnd(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	for timeout, s := range map[time.Duration]*site{
		time.Hour:       newSite(r, "192.0.2.10", "80", "drain_timeout=100ms"),
		3 * time.Second: newSite(r, "2001:db8::10", "81"),
	} {
		poll := s.ask("/slow")
		s.stop(timeout)()
		s.wantReset(poll)
	}
	interrupt := func(s *site, by func()) {
		defer s.ask("/slow").Close()
		idle := s.wantPage(s.ask("/"))
		wait := s.stop(time.Hour)
		s.wantReset(idle)
		by()
		wait()
	}
	s := newSite(r, "192.0.2.11", "82")
	interrupt(s, func() { s.occasion.Store(int32(resources.Urgent)) })
	interrupt(newSite(r, "192.0.2.12", "83"), r.lease.end)
}

func TestDrainDoesNotWaitForAServerThatHasFailedMeanwhile(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	s := newSite(newRig(t), "192.0.2.10", "80")
	waiting, idle := s.ask("/slow"), s.wantPage(s.ask("/"))
	wait := s.stop(time.Hour)
	s.wantReset(idle) // so the drain has begun
	s.occasion.Store(int32(resources.Recovery))
	wait()
	s.wantReset(waiting)
}

func TestRecoveryResetsOnlyThoseWhoWait(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	s := newSite(newRig(t), "192.0.2.10", "80")
	s.occasion.Store(int32(resources.Recovery))
	idle, waiting := s.wantPage(s.ask("/")), s.ask("/slow")
	s.stop(time.Hour)()
	s.wantReset(waiting)
	s.wantOpen(idle)
}

func TestDrainSparesWhatSurvives(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	r := newRig(t)
	for _, s := range []*site{
		newSite(r, "192.0.2.10", "2049"), newSite(r, "192.0.2.11", "22"),
		newSite(r, "2001:db8::10", "80", "lvs_support=true"), newSite(r, "192.0.2.12", "81", "drain_timeout=0"),
	} {
		conn := s.ask("/slow")
		s.stop(time.Hour)()
		s.wantOpen(conn)
	}
}

func TestOneMoveDrainsOnce(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	const limit = time.Second
	r := newRig(t)
	var group []*site
	var streams []net.Conn
	for i, ip := range []string{"192.0.2.10", "2001:db8::10", "192.0.2.11", "192.0.2.12"} {
		s := newSite(r, ip, fmt.Sprint(80+i), "drain_timeout=1s")
		s.transition = "move"
		group, streams = append(group, s), append(streams, s.ask("/slow"))
	}
	last := newSite(r, "192.0.2.13", "90", "drain_timeout=1s")
	last.transition = "move"
	last.wantOpen(streams[len(streams)-1]) // which also makes it older than the move by more than a jiffy
	began := time.Now()
	wait := group[0].stop(time.Hour)
	group[0].wantOpen(streams[0])
	group[0].wantOpen(streams[0])
	young := last.ask("/slow")
	wait()
	for _, s := range group[1:] {
		s.stop(time.Hour)()
	}
	if took := time.Since(began); took < limit*3/4 || took > 3*limit {
		t.Errorf("the addresses have left after %v", took)
	}
	wait = last.stop(time.Hour)
	last.wantOpen(young)
	young.SetDeadline(time.Now().Add(8 * time.Second))
	close(last.answer)
	last.wantPage(young)
	wait()
	for i, s := range group {
		streams[i].SetDeadline(time.Now().Add(8 * time.Second))
		s.wantReset(streams[i])
	}
}
