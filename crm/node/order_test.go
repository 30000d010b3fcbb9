package node

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/controller"
	"systole/crm/service/rpc"
	"systole/resources"
)

// An order that was under way while its node was fenced is not for the node that comes back.
func TestOrderForAnEarlierRunIsRefused(t *testing.T) {
	in := &intake{name: "b", incarnation: 7 << 16}
	refused := in.accept(t.Context(), orderMessage{DC: "a", Term: 1, Incarnation: 6 << 16})
	if refused == nil || refused.RetryLater {
		t.Errorf("order for another run: %+v, want a refusal for good", refused)
	}
}

// An order is held up on its way; its node is lost, and back in the same run. What the order
// would start has been given to another node.
func TestLateOrderIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		holder := c.holder("r1")
		var n *testNode
		for _, o := range c.nodes {
			if o != holder && o != c.dc() {
				n = o
			}
		}
		c.until("it holds a lease", func() bool { return n.LeaseRemaining() > 0 })
		dc := c.dc()
		late := orderMessage{DC: dc.name, Term: dc.Store().DC().Term, Incarnation: n.incarnation, Key: "1:1:0:late",
			Op: resources.Op{Instance: "r1", Resource: "r1", Node: n.name, Action: resources.ActionStart, Agent: resources.AgentID{Class: "ocf", Provider: "test", Type: "Toy"}}}
		if r := dc.driver.dispatcher.attachBeat(&late, n.name, 0); r != nil {
			t.Fatal(r)
		}
		c.net.Isolate(n.addr())
		c.until("it is lost", func() bool { return command.RecordOf(c.dc().CIB(), n.name).Gone() })
		c.net.HealAll()
		c.until("it is back", func() bool { return n.LeaseRemaining() > 0 && c.settled() })
		if r := n.intake.accept(t.Context(), late); r == nil {
			t.Error("the late order is taken")
		}
		if r := dc.driver.dispatcher.attachBeat(&late, n.name, 0); r == nil {
			t.Error("an order planned before the loss is renewed after it")
		}
		time.Sleep(time.Second)
		c.neverTwice()
		if on := c.world.where("r1"); len(on) != 1 {
			t.Errorf("r1 runs on %v", on)
		}
	})
}

// Only the DC gives orders: what another node sends in its name is not carried out.
func TestOrderInTheNameOfTheDC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		c.allIn()
		dc := c.dc()
		var others []*testNode
		for _, n := range c.nodes {
			if n != dc {
				others = append(others, n)
			}
		}
		forged := orderMessage{DC: dc.name, Term: dc.Store().DC().Term, Key: "1:1:0:forged",
			Op: resources.Op{Instance: "x", Resource: "x", Node: others[1].name, Action: resources.ActionStart, Agent: resources.AgentID{Class: "ocf", Provider: "test", Type: "Toy"}}}
		err := others[0].gateway.rpc.call(t.Context(), others[1].name, pathOrders, []orderMessage{forged}, nil)
		if err == nil || !strings.Contains(err.Error(), "node "+others[0].name+" sent an action") {
			t.Errorf("%v, want it refused", err)
		}
		time.Sleep(time.Second)
		if on := c.world.where("x"); len(on) > 0 {
			t.Errorf("x runs on %v", on)
		}
	})
}

// Orders for the same resource keep their order, although many come together.
func TestOrdersKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1, 1, append([]string{"stop-orphan-resources", "false"}, noFencing...)...)
		dc := c.dc()
		var messages []orderMessage
		var want []string
		for i := range 20 {
			do := []resources.Action{resources.ActionStart, resources.ActionStop}[i%2]
			messages = append(messages, orderMessage{DC: dc.name, Term: dc.Store().DC().Term, Incarnation: dc.incarnation, Key: fmt.Sprint(i),
				Op: resources.Op{Instance: "x", Resource: "x", Node: dc.name, Action: do, Agent: resources.AgentID{Class: "ocf", Provider: "test", Type: "Toy"}}})
			want = append(want, fmt.Sprintf("%s x %s", do, dc.name))
		}
		for i, r := range dc.intake.acceptAll(t.Context(), messages).Refused {
			if r != nil {
				t.Fatalf("order %d: %v", i, r)
			}
		}
		time.Sleep(time.Second)
		c.world.mu.Lock()
		defer c.world.mu.Unlock()
		got := slices.DeleteFunc(slices.Clone(c.world.calls), func(call string) bool { return !strings.Contains(call, " x ") })
		if !slices.Equal(got[:min(len(got), len(want))], want) {
			t.Errorf("carried out: %v", got)
		}
	})
}

// Orders one after the other use one connection: each new one costs a handshake at both ends.
func TestOrdersShareAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var opened atomic.Int32
		srv := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { respond(w, http.StatusOK, struct{}{}) }))
		srv.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context { opened.Add(1); return ctx }
		rpc := caller{srv.Client()}
		for range 20 {
			if err := rpc.call(t.Context(), "b:80", "/rpc/order", struct{}{}, nil); err != nil {
				t.Fatal(err)
			}
		}
		if got := opened.Load(); got != 1 {
			t.Errorf("20 orders in a row opened %d connections, want 1", got)
		}
	})
}

// What waits for a node goes in few messages, also while another node does not answer. One that is refused for the moment is sent
// again, and one that is refused for good is reported.
func TestOrdersGoTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		tries, messages := map[int]int{}, 0
		verdict := func(m orderMessage) *refusal {
			tries[m.Action]++
			switch {
			case m.Action == 1 && tries[1] < 3:
				return &refusal{Reason: "busy", RetryLater: true}
			case m.Action == 2:
				return &refusal{Reason: "never"}
			}
			return nil
		}
		mux := http.NewServeMux()
		mux.HandleFunc(pathOrders, func(w http.ResponseWriter, r *http.Request) {
			together, err := rpc.Decode[[]orderMessage](r.Body)
			mu.Lock()
			defer mu.Unlock()
			messages++
			a := ordersAnswer{Refused: []*refusal{}}
			for _, m := range together {
				a.Refused = append(a.Refused, verdict(m))
			}
			if err != nil {
				t.Error(err)
			}
			respond(w, http.StatusOK, a)
		})
		const one, other = "b:80", "c:80"
		ended := make(chan struct{})
		mux.HandleFunc("c"+pathOrders, func(http.ResponseWriter, *http.Request) { <-ended })
		srv := httptest.NewTestServer(t, mux)

		posted := wake.NewQueue[controller.Event]()
		d := &dispatcher{name: "a", rpc: caller{srv.Client()}, heard: &beatInfos{}, post: posted.Post, requestSlots: make(chan struct{}, maxOrderRequests)}
		d.heard.Store(&map[string]beatInfo{one: {beat: 5}, other: {beat: 5}})
		term, end := context.WithCancel(t.Context())
		d.begin(term)
		for i := range 200 {
			d.routeTo(other).waiting.Post(&pendingOrder{orderMessage: orderMessage{Action: i}})
		}
		for i := range 200 {
			d.routeTo(one).waiting.Post(&pendingOrder{orderMessage: orderMessage{Action: i}})
		}
		<-posted.More()
		events := posted.Take()
		if r, ok := events[0].(controller.OrderRefused); !ok || r.Action != 2 || r.Reason != "never" {
			t.Errorf("event %+v, want the refusal of action 2", events[0])
		}
		done := func() bool { mu.Lock(); defer mu.Unlock(); return len(tries) == 200 && tries[1] == 3 }
		for end := time.Now().Add(10 * time.Second); !done(); time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("%d of 200 orders have arrived, the first after %d attempts", len(tries), tries[1])
			}
		}
		if messages > 10 {
			t.Errorf("200 orders took %d messages", messages)
		}
		close(ended)
		end()
		d.workers.Wait()
	})
}
