package tools

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/crm/service/apiserver"
)

// standIn is a daemon that keeps a CIB, carries out its plan when it is asked to settle, and notes whatever else it is asked.
type standIn struct {
	apiserver.Backend
	mu    sync.Mutex
	now   *cib.CIB
	asked []string
	done  []string // actions: "stop web a"
}

// serve lets the tools of a story talk to one.
func (s *story) serve() *standIn {
	s.t.Helper()
	d := &standIn{}
	d.reset(s.t, s.cib())
	dir, err := os.MkdirTemp("", "api") // a short name: socket paths are bounded
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { os.RemoveAll(dir) })
	socket := filepath.Join(dir, "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		s.t.Fatal(err)
	}
	h := apiserver.Handler{Backend: d, Access: apiserver.Access{UID: os.Getuid()}}
	server := &http.Server{Handler: h.Routes(), ConnContext: apiserver.ConnContext}
	server.SetKeepAlivesEnabled(false)
	go server.Serve(l)
	s.t.Cleanup(func() { server.Close() })
	delete(s.env, "CIB_file")
	s.env["SYSTOLE_SOCKET"] = socket
	return d
}

func (d *standIn) reset(t *testing.T, doc string) {
	t.Helper()
	c, err := cib.ParseCIB([]byte(doc))
	if err != nil {
		t.Fatal(err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.now, d.asked, d.done = c, nil, nil
}

// note keeps a request; the caller defers what it returns.
func (d *standIn) note(what string, args ...any) (unlock func()) {
	d.mu.Lock()
	text, _ := json.Marshal(args)
	d.asked = append(d.asked, what+string(text))
	return d.mu.Unlock
}

func (d *standIn) CIB(_ context.Context, local bool) (api.CIBReply, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return api.CIBReply{XML: d.now.String(), Version: d.now.Version().String(), Linearizable: !local}, nil
}

func (d *standIn) Configuration(ctx context.Context) (api.CIBReply, error) { return d.CIB(ctx, false) }

func (d *standIn) Propose(_ context.Context, p api.Proposal) (api.ProposeReply, error) {
	defer d.note("propose")()
	data, err := cib.Parse([]byte(p.Operations[0].XML))
	if err == nil {
		d.now, err = d.now.Apply([]cib.Op{{Kind: cib.OpKind(p.Operations[0].Op), Section: p.Operations[0].Section, Data: data}}, nil, cib.Stamp{})
	}
	return api.ProposeReply{Version: d.now.Version().String()}, err
}

func (d *standIn) Settle(_ context.Context, limit time.Duration) (_ api.Settled, err error) {
	defer d.note("settle", limit)()
	at := time.Unix(1800000000, 0)
	plan := scheduler.ScheduleStatus(status.Unpack(d.now.Root(), at), scheduler.Options{Sanitized: true, TransitionID: 1})
	for _, synapse := range plan.Graph.Synapses {
		if a := synapse.Action; a.Resource != nil && a.Node != "" && a.Task != "monitor" {
			d.done = append(d.done, fmt.Sprintf("%s %s %s", a.Task, status.BaseName(a.Resource.Name()), a.Node))
		}
	}
	d.now, err = cib.FromRoot(simulate.Execute(d.now.Root(), plan.Graph, simulate.ExecuteOptions{At: at}).CIB)
	return api.Settled{Settled: true}, err
}

func (d *standIn) Status(context.Context) (api.Status, error) {
	return api.Status{Node: "a", DC: "a", Quorum: true, Nodes: []api.NodeStatus{{ID: "1", Name: "a", Online: true}, {ID: "2", Name: "b"}}}, nil
}

func (d *standIn) Attrs(_ context.Context, node, name string) (list []api.Attr, _ error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for r := range command.Records(d.now) {
		for n, value := range r.Attributes() {
			list = append(list, api.Attr{Node: r.Name, Name: n, Value: value})
		}
	}
	return slices.DeleteFunc(list, func(a api.Attr) bool { return node != "" && a.Node != node || name != "" && a.Name != name }), nil
}

func (d *standIn) UpdateAttr(_ context.Context, u api.AttrUpdate) error {
	defer d.note("attribute", u)()
	return nil
}

func (d *standIn) Resource(_ context.Context, r api.ResourceRequest) (api.ResourceReply, error) {
	defer d.note("resource", r)()
	return api.ResourceReply{}, nil
}

func (d *standIn) Force(_ context.Context, r api.ForceRequest) (api.ForceReply, error) {
	defer d.note("force", r)()
	return api.ForceReply{Output: "as the agent says"}, nil
}

func (d *standIn) Fence(_ context.Context, r api.FenceRequest) (api.FenceEvent, error) {
	defer d.note("fence", r)()
	return api.FenceEvent{}, nil
}

func (d *standIn) ConfirmFence(_ context.Context, node string) error {
	defer d.note("confirm", node)()
	return nil
}

func (d *standIn) ForgetFenceHistory(_ context.Context, node string) error {
	defer d.note("forget", node)()
	return nil
}

func (d *standIn) FenceHistory(context.Context, string) ([]api.FenceEvent, error) {
	return []api.FenceEvent{{Target: "b", Action: "off", State: "success", Completed: time.Unix(1700000000, 0)}}, nil
}

func (d *standIn) FenceDevices(context.Context, string) ([]api.FenceDevice, error) {
	return []api.FenceDevice{{Name: "pdu", Targets: []string{"b"}}}, nil
}
