package tools

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"systole/crm/api"
	"systole/crm/service/apiserver"
)

// attributeDaemon is a daemon that has only attributes.
type attributeDaemon struct {
	apiserver.Backend
	updates chan api.AttrUpdate
}

func (attributeDaemon) Attrs(_ context.Context, node, name string) ([]api.Attr, error) {
	all := []api.Attr{{Node: "a", Name: "gw-1", Value: "1"}, {Node: "a", Name: "load", Value: "2"}, {Node: "b", Name: "load", Value: "3"}, {Node: "b", Name: "lsn", Value: "4"}}
	return slices.DeleteFunc(all, func(a api.Attr) bool { return node != "" && a.Node != node || name != "" && a.Name != name }), nil
}

func (k attributeDaemon) UpdateAttr(_ context.Context, u api.AttrUpdate) error {
	k.updates <- u
	return nil
}

func TestAttrdUpdater(t *testing.T) {
	l, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	k := attributeDaemon{updates: make(chan api.AttrUpdate, 10)}
	server := &http.Server{Handler: apiserver.Handler{Backend: k, Access: apiserver.Access{UID: os.Getuid()}}.Routes(), ConnContext: apiserver.ConnContext}
	go server.Serve(l)
	defer server.Close()
	s := &story{t: t, env: map[string]string{"SYSTOLE_SOCKET": l.Addr().String(), "CRM_meta_on_node": "a"}}
	s.play(AttrdUpdater,
		step{"-Q -n load", 0, `name="load" host="a" value="2"` + "\n"},
		step{"-Q -n load -N b", 0, `name="load" host="b" value="3"` + "\n"},
		step{"-Q -n lsn", 105, "no attribute lsn on a"},
		step{"-Q -n lsn -A", 0, `name="lsn" host="b" value="4"` + "\n"},
		step{"-Q -P gw-.*", 0, `name="gw-1" host="a" value="1"` + "\n"},
		step{"-D -n load -A", 64, "--all applies only to --query"},
		step{"-D -n load -P gw-.*", 64, "are mutually exclusive"},
		step{"-U 1 -D -n load", 64, "separate commands"},
		step{"-Y -n load", 64, "-d 5s"},
		step{"-U 9 -P gw-.* -d 5s", 0, ""},
	)
	if len(k.updates) != 1 {
		t.Fatalf("%d updates", len(k.updates))
	}
	if u := <-k.updates; u.Node != "a" || u.Name != "gw-1" || *u.Value != "9" || u.Dampen == nil {
		t.Errorf("got %+v", u)
	}
	for _, args := range []string{"-n load -Y -d 5s", "-n load -d 5 --update-delay", "-Y 5s -n load"} {
		if code, _, errs := s.call(AttrdUpdater, args); code != 0 {
			t.Fatalf("%s: %s", args, errs)
		}
		if u := <-k.updates; !u.DampenOnly || u.Value != nil || *u.Dampen != api.FromDuration(5*time.Second) {
			t.Errorf("%s: got %+v", args, u)
		}
	}
}
