package drainorders

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/entrance"
	"systole/crm/planning/status"
	"systole/crm/service/rpc/rpctest"
	"systole/integration/scheduler/world"
)

// farm has the entrance on a, a director on d, and real servers on b and c.
const farm = `property stonith-enabled=false
primitive lvs ocf:systole:ipvs
primitive real ocf:systole:realserver
clone reals real
@node a
@node b
@node c
@node d
@op b real start 0
@op c real start 0
@op d lvs start 0
`

// network has a server for each node, and notes what they are asked.
type network struct {
	status *status.Status
	hung   string

	mu     sync.Mutex
	obeyed []string
}

func (n *network) server(node string) Server {
	obey := func(ctx context.Context, o entrance.Order) error {
		if node == n.hung {
			<-ctx.Done()
			return ctx.Err()
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		n.obeyed = append(n.obeyed, node+" "+string(o.Step)+" "+o.Address.String())
		return nil
	}
	state := func() *status.Status { return n.status }
	return Server{Node: node, Status: state, Obey: obey, Peers: &http.Client{Transport: n}}
}

func (n *network) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	rpctest.Handler(n.server(r.URL.Hostname()).Mount).ServeHTTP(w, r)
	return w.Result(), nil
}

func TestOrdersReachTheNodesThatTheyConcern(t *testing.T) {
	root, err := world.Parse(farm)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		step       entrance.Step
		hung, want string
	}{
		{entrance.Hold, "", "d hold 192.0.2.10"},
		{entrance.Admit, "", "d admit 192.0.2.10"},
		{entrance.Finish, "", "a leave 192.0.2.10, b finish 192.0.2.10, c finish 192.0.2.10"},
		{entrance.Finish, "c", "a leave 192.0.2.10, b finish 192.0.2.10"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, began := &network{status: status.Unpack(root, world.Now), hung: c.hung}, time.Now()
			order := entrance.Order{Step: c.step, Address: netip.MustParseAddr("192.0.2.10"), Within: time.Second}
			err := n.server("a").Send(t.Context(), order)
			if got := strings.Join(slices.Sorted(slices.Values(n.obeyed)), ", "); got != c.want {
				t.Errorf("%s: got %q, want %q", c.step, got, c.want)
			}
			if took := time.Since(began); (err != nil) != (c.hung != "") || took > time.Second+transitMargin {
				t.Errorf("%s while %q hangs: %v after %v", c.step, c.hung, err, took)
			}
		})
	}
}

func TestOneOtherNodeReturnsTheVisitors(t *testing.T) {
	root, err := world.Parse(farm)
	if err != nil {
		t.Fatal(err)
	}
	sixThousand := slices.Repeat([][]byte{make([]byte, 84)}, 6000)
	for hung, want := range map[string]string{"": "b return 192.0.2.10", "b": "c return 192.0.2.10"} {
		synctest.Test(t, func(t *testing.T) {
			n := &network{status: status.Unpack(root, world.Now), hung: hung}
			order := entrance.Order{Step: entrance.Return, Address: netip.MustParseAddr("192.0.2.10")}
			order.Visitors = sixThousand
			err := n.server("d").Send(t.Context(), order)
			if got := strings.Join(n.obeyed, ", "); got != want || err != nil {
				t.Errorf("while %q hangs: got %q, %v; want %q", hung, got, err, want)
			}
		})
	}
}
