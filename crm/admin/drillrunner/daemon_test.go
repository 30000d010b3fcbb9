package drillrunner

import (
	"context"
	"fmt"
	"iter"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/service/apiserver"
)

// webOn is the CIB of a pair whose only service runs on a node.
func webOn(t *testing.T, node string) *cib.CIB {
	t.Helper()
	state := func(name string) string {
		operation := `operation="monitor" rc-code="7" transition-key="1:1:7:x"`
		if name == node {
			operation = `operation="start" rc-code="0" transition-key="1:1:0:x"`
		}
		return fmt.Sprintf(`<node_state id="%[1]s" uname="%[1]s" in_ccm="true" crmd="online" join="member" expected="member">
<lrm id="%[1]s"><lrm_resources><lrm_resource id="web" class="ocf" provider="systole" type="Dummy">
<lrm_rsc_op id="web_last_0" %[2]s call-id="1" op-status="0" interval="0"/></lrm_resource></lrm_resources></lrm></node_state>`, name, operation)
	}
	doc, err := cib.ParseCIB([]byte(`<cib admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="a"><configuration>
<crm_config><cluster_property_set id="options"><nvpair id="fencing" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes><node id="a" uname="a"/><node id="b" uname="b"/></nodes>
<resources><primitive id="web" class="ocf" provider="systole" type="Dummy"/></resources><constraints/></configuration>
<status>` + state("a") + state("b") + `</status></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return doc
}

// daemon accepts every change, and is busy until the channel idle is closed. Its CIB then goes from before to after.
type daemon struct {
	apiserver.Backend
	before, after string
	idle          chan struct{}
	// local is the node's own copy of the CIB, if that differs.
	local          string
	commits, asked atomic.Int32
}

func idleAfter(d time.Duration) chan struct{} {
	idle := make(chan struct{})
	time.AfterFunc(d, func() { close(idle) })
	return idle
}

func (d *daemon) Propose(context.Context, api.Proposal) (api.ProposeReply, error) {
	d.commits.Add(1)
	return api.ProposeReply{}, nil
}

func (d *daemon) Settle(ctx context.Context, timeout time.Duration) (api.Settled, error) {
	d.asked.Add(1)
	var expired <-chan time.Time
	if timeout > 0 {
		expired = time.After(timeout)
	}
	select {
	case <-d.idle:
		return api.Settled{Settled: true}, nil
	case <-expired:
	case <-ctx.Done():
	}
	return api.Settled{}, nil
}

func (d *daemon) CIB(_ context.Context, local bool) (api.CIBReply, error) {
	if local && d.local != "" {
		return api.CIBReply{XML: d.local}, nil
	}
	select {
	case <-d.idle:
		return api.CIBReply{XML: d.after}, nil
	default:
	}
	return api.CIBReply{XML: d.before}, nil
}

func (d *daemon) Watch(ctx context.Context, after uint64) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		next := d.idle
		if after > 1 {
			next = nil
		} else if after == 0 && !yield(api.Event{Index: 1}, nil) {
			return
		}
		select {
		case <-next:
			yield(api.Event{Index: 2}, nil)
		case <-ctx.Done():
		}
	}
}

// pipes is a listener for connections in memory, which do not stop a virtual clock.
type pipes chan net.Conn

func (p pipes) Addr() net.Addr { return &net.UnixAddr{} }
func (p pipes) Close() error   { close(p); return nil }

func (p pipes) Accept() (net.Conn, error) {
	if conn, isOpen := <-p; isOpen {
		return conn, nil
	}
	return nil, net.ErrClosed
}

// serve returns a source, and the context in which that reaches the daemon. routes has the requests of the services.
func (d *daemon) serve(t *testing.T, routes http.Handler) (context.Context, *source.Source) {
	listener := make(pipes)
	server := &http.Server{
		Handler: apiserver.Handler{Backend: d, Access: apiserver.Access{UID: os.Getuid()}, Cluster: routes}.Routes(),
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
			return api.WithPeer(ctx, api.Peer{UID: os.Getuid()})
		},
	}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	ctx := api.WithDialer(t.Context(), func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		listener <- far
		return near, nil
	})
	return ctx, source.At(source.Place{Kind: source.Live}, func(string) string { return "" })
}
