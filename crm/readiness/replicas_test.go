package readiness

import (
	"fmt"
	"slices"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// degraded returns the cluster with these attributes on the recurring monitors of node b.
func degraded(t *testing.T, c *Cluster, attributes ...string) *Cluster {
	t.Helper()
	var edit func(e *cib.Element, onB bool) *cib.Element
	edit = func(e *cib.Element, onB bool) *cib.Element {
		onB = onB || e.Name() == "node_state" && e.Get("uname") == "b"
		if onB && e.Name() == "lrm_rsc_op" && e.Get("interval") != "0" {
			for pair := range slices.Chunk(attributes, 2) {
				e = e.With(pair[0], pair[1])
			}
		}
		var children []*cib.Element
		for _, child := range e.Children() {
			children = append(children, edit(child, onB))
		}
		return e.WithChildren(children...)
	}
	return Read(edit(c.s.Source, false), c.s.Now)
}

func TestBacklogOfAMirror(t *testing.T) {
	const none = Prospect(-1)
	const hold = "location drbd-fence-by-handler-r0-disks disks rule $role=Promoted -inf: #uname ne a"
	for _, row := range []struct {
		onB, change string
		want        Prospect
	}{
		{"master-disk=10000", "", none},
		{"master-disk=10", "", Copying},
		{"master-disk=1000", "", Uncertain},
		{"", "", Uncertain},
		{"master-disk=10000 drbd-r0-unverified=true", "", Copying},
		{"master-disk=10000", hold, Uncertain},
	} {
		c := mirrored(t, "10000", row.onB, row.change)
		got := none
		for _, b := range c.Backlogs("b") {
			got = b.Prospect
		}
		if got != row.want || c.Backlogs("a") != nil || c.Backlogs("c") != nil {
			t.Errorf("%+v: got %v", row, c.Backlogs("b"))
		}
	}
}

func replicated(t *testing.T, lag string) *Cluster {
	return running(t, `primitive db ocf:systole:mysql op monitor interval=10s op monitor interval=9s role=Promoted
clone dbs db meta promotable=true
node 1: a attributes master-db=1000
node 2: b attributes master-db=100 db-lag=`+lag, "")
}

func TestBacklogOfAReplica(t *testing.T) {
	warns := []string{"rc-code", "190", "exit-reason", "it cannot connect"}
	needsPerson := append(warns, command.AttrNeedsPerson, "true")
	for want, c := range map[string]*Cluster{
		"[]": replicated(t, "0"),
		"[{db  it is 12 s behind the primary 0}]": replicated(t, "12"),
		"[{db  it cannot connect 0}]":             degraded(t, replicated(t, "unknown"), warns...),
		"[{db  it cannot connect 2}]":             degraded(t, replicated(t, "0"), needsPerson...),
	} {
		if got := fmt.Sprint(c.Backlogs("b")); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestWhichMovesMayBeOneWay(t *testing.T) {
	c := running(t, `primitive files ocf:systole:Filesystem
primitive app systemd:gitea
primitive web systemd:nginx
primitive db systemd:mariadb
primitive relay systemd:relay
primitive job systemd:backup.timer
group site files app web job`, "")
	for id, want := range map[string]bool{"job": false, "db": true, "app": true, "web": false, "relay": false, "files": false} {
		if got := c.UnprovenReleases(Move{Starts: map[string][]string{"b": {id}}}, nil) != nil; got != want {
			t.Errorf("%s: %v", id, got)
		}
	}
	promotion := Move{Starts: map[string][]string{"b": {"db"}}}
	for relation, isProven := range map[Relation]bool{
		SameRelease: true, OlderRelease: true, NewerRelease: false, ChangedRelease: false, UnknownRelease: false,
	} {
		evidence := []Release{{"db", "c", SameRelease, ""}, {"db", "b", relation, "the reason"}}
		if got := c.UnprovenReleases(promotion, evidence); (got == nil) != isProven || got != nil && got[0].Why != "the reason" {
			t.Errorf("%q: %v", relation, got)
		}
	}
	c = replicated(t, "0")
	tasks := c.SwitchTasks(promotion, "b")
	if len(tasks) != 1 || tasks[0].Check != Versions || tasks[0].Peer != "a" || c.SwitchTasks(promotion, "c") != nil {
		t.Errorf("the checks of a switch are %+v", tasks)
	}
}
