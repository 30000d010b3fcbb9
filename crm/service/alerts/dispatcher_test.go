package alerts

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/ipvs/director"
	"systole/crm/config/cib"
)

// listener takes calls slowly and writes them down.
type listener struct {
	mu    sync.Mutex
	heard []string
	takes time.Duration
	fails int // that many times
	known atomic.Pointer[cib.CIB]
}

func (l *listener) deliver(ctx context.Context, c Call) error {
	select {
	case <-time.After(l.takes):
	case <-ctx.Done():
		return ctx.Err()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fails > 0 {
		l.fails--
		return errors.New("no route to host")
	}
	text := c.ID + " " + c.Text()
	for _, e := range c.Later {
		text += ", " + e.Text()
	}
	l.heard = append(l.heard, text)
	return nil
}

func (l *listener) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.heard)
}

func flag(value bool) *atomic.Bool {
	b := new(atomic.Bool)
	b.Store(value)
	return b
}

// begin runs a dispatcher on node a that has seen a first state.
func (l *listener) begin(t *testing.T, dc *atomic.Bool, log *strings.Builder) *Dispatcher {
	dispatcher := NewDispatcher()
	dispatcher.Node, dispatcher.Deliver, dispatcher.Log = "a", l.deliver, slog.New(slog.NewTextHandler(log, nil))
	dispatcher.Began = func(c *cib.CIB) bool { l.known.Store(c); return c.Status().Child("node_state") != nil }
	dispatcher.DC, dispatcher.Known = dc.Load, l.known.Load
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { dispatcher.Run(ctx); close(ended) }()
	t.Cleanup(func() { cancel(); <-ended })
	return dispatcher
}

const two = `<alerts><alert id="p" path="/bin/p"/><alert id="q" path="/bin/q"/></alerts>`

// Each target hears everything in order; one that is slow keeps neither the log nor others waiting.
func TestOrderAndBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dc, log := &listener{takes: time.Second}, flag(false), &strings.Builder{}
		dispatcher := l.begin(t, dc, log)
		const changes = 3 * maxWaiting
		for i := range changes {
			crmd := []string{"online", "offline"}[i%2]
			dispatcher.Observe(state0(t, two, state("a", `crmd="online"`, "")+state("b", `crmd="`+crmd+`"`, "")))
			synctest.Wait()
		}
		if len(l.all()) != 0 {
			t.Fatal("the changes waited for the alerts")
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		for _, id := range []string{"p", "q"} {
			var got []string
			for _, h := range l.all() {
				if what, ok := strings.CutPrefix(h, id+" "); ok {
					got = append(got, what)
				}
			}
			if len(got) != maxWaiting+1 || got[0] != "Node b is lost" || got[1] != "Node b is in the cluster" || got[2] != "Node b is lost" {
				t.Errorf("%s heard %d: %q…", id, len(got), got[:min(3, len(got))])
			}
		}
		if want := fmt.Sprint("count=", changes-1-maxWaiting-1); strings.Count(log.String(), want) != 2 {
			t.Errorf("the log does not say %s for both:\n%s", want, log)
		}
	})
}

// What happened before this run of the daemon causes no alert.
func TestHistoryIsNoNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dc := &listener{}, flag(true)
		dispatcher := l.begin(t, dc, &strings.Builder{})
		dispatcher.Observe(state0(t, two, ""))
		dispatcher.Observe(state0(t, two, state("b", `crmd="online"`, "")))
		dispatcher.Observe(state0(t, two, state("b", `crmd="offline"`, "")))
		time.Sleep(time.Second)
		if want := []string{"p Node b is lost", "q Node b is lost"}; !slices.Equal(slices.Sorted(slices.Values(l.all())), want) {
			t.Errorf("heard %q, want %q", l.all(), want)
		}
	})
}

// A built-in alert is sent once, by the DC. When the DC changes, the new one repeats what the last may not have sent.
func TestOneTellsPeople(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dc := &listener{}, flag(false)
		dispatcher := l.begin(t, dc, &strings.Builder{})
		mail := `<alerts><alert id="m" path="mail"><recipient id="m1" value="a@b.c"/></alert></alerts>`
		all := func(b, c, d string) *cib.CIB {
			return state0(t, mail, state("b", `crmd="`+b+`"`, "")+state("c", `crmd="`+c+`"`, "")+state("d", `crmd="`+d+`"`, ""))
		}
		dispatcher.Observe(all("online", "online", "online"))
		dispatcher.Observe(all("offline", "online", "online"))
		time.Sleep(2 * holdTime)
		dispatcher.Observe(all("offline", "offline", "online"))
		time.Sleep(time.Second)
		if len(l.all()) != 0 {
			t.Fatalf("heard %q from a node that is not the DC", l.all())
		}
		dc.Store(true)
		dispatcher.Observe(all("offline", "offline", "offline"))
		time.Sleep(time.Second)
		if want := []string{"m1 Node c is lost, Node d is lost"}; !slices.Equal(l.all(), want) {
			t.Errorf("heard %q, want %q", l.all(), want)
		}
	})
}

// A director's report of its servers is sent by its node, once, whoever the DC is.
func TestServersAreReportedHere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dc := &listener{}, flag(false)
		dispatcher := l.begin(t, dc, &strings.Builder{})
		dispatcher.Observe(state0(t, `<alerts><alert id="m" path="mail"><recipient id="m1" value="a@b.c"/></alert></alerts>`, state("a", `crmd="online"`, "")))
		synctest.Wait()
		for _, c := range []director.Change{{Service: "tcp 192.0.2.10:80", Server: "10.0.0.11:80"}, {Service: "tcp 192.0.2.10:80", Server: "10.0.0.11:80", Up: true}, {Service: "tcp 192.0.2.10:80"}, {Service: "tcp 192.0.2.10:80", Up: true}} {
			dispatcher.Notify(serverEvent("a", "lvs", c))
			synctest.Wait()
		}
		time.Sleep(time.Minute)
		dc.Store(true)
		dispatcher.Observe(state0(t, `<alerts><alert id="m" path="mail"><recipient id="m1" value="a@b.c"/></alert></alerts>`, state("a", `crmd="online"`, "")))
		time.Sleep(time.Minute)
		want := []string{"m1 Real server 10.0.0.11:80 of tcp 192.0.2.10:80 has failed", "m1 Real server 10.0.0.11:80 of tcp 192.0.2.10:80 is back up, " +
			"Service tcp 192.0.2.10:80 has lost its quorum, Service tcp 192.0.2.10:80 has regained quorum"}
		if !slices.Equal(l.all(), want) {
			t.Errorf("heard %q, want %q", l.all(), want)
		}
	})
}

// The first mail of a story comes at once, though the network is out for a moment; the second has the rest.
func TestMailsAreFew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dc, log := &listener{fails: 1}, flag(true), &strings.Builder{}
		dispatcher := l.begin(t, dc, log)
		mail := `<alerts><alert id="m" path="mail"><recipient id="m1" value="a@b.c"/></alert></alerts>`
		see := func(b, c, d string) {
			dispatcher.Observe(state0(t, mail, state("b", `crmd="`+b+`"`, "")+state("c", `crmd="`+c+`"`, "")+state("d", `crmd="`+d+`"`, "")))
			synctest.Wait()
		}
		see("online", "online", "online")
		see("offline", "online", "online")
		time.Sleep(retryInterval + time.Second)
		see("offline", "offline", "online")
		see("offline", "offline", "offline")
		time.Sleep(mailInterval)
		see("online", "offline", "offline")
		time.Sleep(time.Minute)
		see("online", "online", "offline")
		if want := []string{"m1 Node b is lost", "m1 Node c is lost, Node d is lost", "m1 Node b is in the cluster", "m1 Node c is in the cluster"}; !slices.Equal(l.all(), want) || log.Len() > 0 {
			t.Errorf("heard %q, want %q\n%s", l.all(), want, log)
		}
	})
}

// An unread inbox does not grow for ever, and the newest state of the CIB stays whatever comes after it.
func TestInboxIsBounded(t *testing.T) {
	dispatcher := NewDispatcher()
	newest := &cib.CIB{}
	for range 2 * maxInbox {
		dispatcher.Observe(newest)
	}
	for range 2 * maxInbox {
		dispatcher.Notify(Event{Kind: Server})
	}
	if n := len(dispatcher.inbox); n > maxInbox+1 || dispatcher.inbox[n-1].cib != newest {
		t.Errorf("%d wait, the last of them %+v", n, dispatcher.inbox[n-1])
	}
}

func TestOperationNamesItsService(t *testing.T) {
	after := func(ops string) *cib.CIB {
		doc, err := cib.ParseCIB([]byte(`<cib epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes/>
<resources><group id="mail"><primitive id="r" class="systemd" type="postfix"/></group></resources><constraints/>` +
			two + `</configuration><status>` + state("a", "", history(ops)) + `</status></cib>`))
		if err != nil {
			t.Fatal(err)
		}
		return doc
	}
	idle, failed := after(""), after(op("r_last_0", "start", 1, 1, 0, 0, 0))
	synctest.Test(t, func(t *testing.T) {
		l := &listener{}
		dispatcher := l.begin(t, flag(true), &strings.Builder{})
		dispatcher.Observe(idle)
		dispatcher.Observe(failed)
		time.Sleep(time.Second)
		if want := "p start of mail (postfix) on a: error"; !slices.Contains(l.all(), want) {
			t.Errorf("heard %q, want %q", l.all(), want)
		}
	})
}
