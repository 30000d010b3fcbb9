package dlm

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
)

// Only fencing that ends a node's boot lets GFS2 be mounted, and proves that a node is off.
func TestFencing(t *testing.T) {
	for _, tt := range []struct{ enabled, device, blocker string }{
		{"true", "fence_ipmilan", ""}, {"false", "fence_ipmilan", "needs fencing"}, {"true", "fence_scsi", "leaves a fenced node running"},
	} {
		c, err := cib.ParseCIB([]byte(`<cib epoch="1" num_updates="0" admin_epoch="0"><configuration>
			<crm_config><cluster_property_set id="o"><nvpair id="s" name="stonith-enabled" value="` + tt.enabled + `"/></cluster_property_set></crm_config>
			<nodes><node id="1" uname="fenced"/><node id="2" uname="lost"/></nodes>
			<resources><primitive id="d" class="stonith" type="` + tt.device + `"/></resources><constraints/></configuration><status>
			<node_state id="1" uname="fenced" in_ccm="false" crmd="offline" expected="down" fenced="7 it was lost"/>
			<node_state id="2" uname="lost" in_ccm="false" crmd="offline" expected="member" fenced="5 it was lost"/></status></cib>`))
		if err != nil {
			t.Fatal(err)
		}
		f := readFencing(c)
		if err := f.blocker(); (err == nil) != (tt.blocker == "") || err != nil && !strings.Contains(err.Error(), tt.blocker) {
			t.Errorf("%v: %v", tt, err)
		}
		if m := f.machines(c); m["fenced"].Off != (tt.device != "fence_scsi") || m["fenced"].Fenced != 7 || m["lost"].Off {
			t.Errorf("%v: %+v", tt, m)
		}
	}
}

// A node whose daemon has left unmanaged resources running may have the file system mounted (rule L5).
func TestWhoIsAskedBeforeTheFirstMount(t *testing.T) {
	for behind, waits := range map[string]bool{"true": true, "false": false} {
		c, err := cib.ParseCIB([]byte(`<cib epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>
			<nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes><resources/><constraints/></configuration><status>
			<node_state id="2" uname="b" in_ccm="false" crmd="offline" expected="down" left-behind="` + behind + `"/></status></cib>`))
		if err != nil {
			t.Fatal(err)
		}
		unreachable := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }}
		s := New(Config{Name: "a", Peers: &http.Client{Transport: unreachable}, PeerTimeout: time.Minute})
		if err := s.checkNotMountedElsewhere(t.Context(), c, "web"); (err != nil) != waits {
			t.Errorf("left-behind=%s: %v", behind, err)
		}
	}
}
