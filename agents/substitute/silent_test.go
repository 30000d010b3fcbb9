package substitute

import (
	"net"
	"strings"
	"testing"
	"time"

	"systole/agents/internal/mounts"
	"systole/resources"
)

// onShare returns an agent whose substitute runs on an NFS mount, and the listener that stands in for the NFS server.
func onShare(t *testing.T) (Agent, net.Listener) {
	nfs, err := net.Listen("tcp", "127.0.0.1:0")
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
	a := Agent{&server{}, t.TempDir()}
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

func TestReloadFailsWhileTheServerIsSilent(t *testing.T) {
	a, nfs := onShare(t)
	nfs.Close()
	got := a.Execute(t.Context(), order("reload copy"))
	if got.Code != resources.ErrGeneric || !strings.Contains(got.Reason, "waiting for the NFS server") {
		t.Errorf("got %+v", got)
	}
}
