package substitute

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"systole/agents/internal/mounts"
	"systole/agents/support/process"
	"systole/integration/loopback"
	"systole/resources"
)

// onShare returns an agent whose substitute runs on an NFS mount, and the listener that stands in for the NFS server.
func onShare(t *testing.T) (Agent, net.Listener) {
	nfs, err := net.Listen("tcp", loopback.Reserve(t).String())
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(nfs.Addr().String())
	mount := mounts.Mount{ID: 2, Parent: 1, Point: t.TempDir(), Type: "nfs4", Super: []string{"addr=127.0.0.1", "port=" + port}}
	readMounts = func() (mounts.Table, error) { return mounts.Table{{ID: 1, Point: "/"}, mount}, nil }
	t.Cleanup(func() {
		readMounts = mounts.Read
		nfs.Close()
	})
	a := Agent{Watcher: &server{}, Dir: t.TempDir()}
	start := order("start copy")
	start.Params["directory"] = mount.Point
	if got := a.Execute(t.Context(), start); got.Code != resources.OK {
		t.Fatalf("start: %+v", got)
	}
	return a, nfs
}

func TestReloadWaitsForTheAttributeCache(t *testing.T) {
	a, _ := onShare(t)
	began := time.Now()
	got := a.Execute(t.Context(), order("reload copy"))
	if took := time.Since(began); got.Code != resources.OK || took < attributeCache {
		t.Errorf("after %v: %+v", took, got)
	}
}

func TestReloadOutlastsAShortSilence(t *testing.T) {
	a, nfs := onShare(t)
	nfs.Close()
	result := make(chan resources.Result, 1)
	go func() { result <- a.Execute(t.Context(), order("reload copy")) }()
	select {
	case got := <-result:
		t.Fatalf("it gave up at once: %+v", got)
	case <-time.After(attributeCache + 2*probeInterval):
	}
	back, err := net.Listen("tcp", nfs.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer back.Close()
	if got := <-result; got.Code != resources.OK {
		t.Errorf("got %+v", got)
	}
}

func TestReloadFailsWhileTheServerIsSilent(t *testing.T) {
	a, nfs := onShare(t)
	nfs.Close()
	got := a.Execute(t.Context(), order("reload copy"))
	if got.Code != resources.ErrGeneric || !strings.Contains(got.Reason, "waiting for the NFS server") {
		t.Errorf("got %+v", got)
	}
}

// asking is a server whose stop first runs a program, as nginx's does to find its files. The first of these programs is slow.
type asking struct {
	server
	asked, killed bool
}

func (s *asking) Execute(ctx context.Context, op resources.Op) resources.Result {
	if op.Action == resources.ActionStop {
		script := "exec sleep 30"
		if s.asked {
			script = "true"
		}
		s.asked = true
		exit, err := process.Run(ctx, process.Command{Path: "/bin/sh", Args: []string{"-c", script}})
		if err != nil || exit.Code != 0 {
			s.killed = true
			return resources.Result{Code: resources.ErrGeneric, Reason: "its program was killed"}
		}
	}
	return s.server.Execute(ctx, op)
}

func TestStopSurvivesItsOwnKill(t *testing.T) {
	for stuck, want := range map[bool]resources.Code{false: resources.OK, true: resources.ErrGeneric} {
		files, nfs := onShare(t)
		s := &asking{server: server{stuck: stuck}}
		a := Agent{Watcher: s, Dir: files.Dir}
		ctx := resources.WithMark(t.Context(), t.TempDir())
		op := resources.Op{Resource: "farm-web", Action: resources.ActionStart, Params: map[string]string{resources.InPlaceOf: "nginx"}}
		if got := a.Execute(ctx, op); got.Code != resources.OK {
			t.Fatalf("start: %+v", got)
		}
		time.AfterFunc(time.Second, func() { nfs.Close() }) // when the program runs
		op.Action = resources.ActionStop
		if got := a.Execute(ctx, op); got.Code != want || s.running != stuck {
			t.Errorf("stuck %v: got %+v, and running is %v", stuck, got, s.running)
		}
		if !s.killed {
			t.Errorf("stuck %v: nothing was killed although the share was silent", stuck)
		}
	}
}

type gates bool

func (closed gates) AnyClosed() bool { return bool(closed) }

func TestCutOffSubstituteIsNotJudged(t *testing.T) {
	a, _ := onShare(t)
	a.Watcher.(*server).running = false
	monitor := order("monitor copy")
	monitor.Interval = time.Second
	for isCutOff, want := range map[bool]resources.Code{true: resources.OK, false: resources.NotRunning} {
		a.Gates = gates(isCutOff)
		if got := a.Execute(t.Context(), monitor); got.Code != want {
			t.Errorf("cut off %v: %+v", isCutOff, got)
		}
	}
}
