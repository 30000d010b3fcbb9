package builtin

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/service/inspect"
	"systole/crm/setup/template/lamp"
)

// grownPair is a running pair, on whose active machine a we are, after c has joined.
func grownPair(t *testing.T) *Cluster {
	c := debianPair()
	prepare(t, c, 0, "lamp-pair address=192.0.2.10 app=own")
	prepare(t, c, 1, "lamp-pair")
	third := debianPair().Machines[1]
	third.Node, third.Nets = "c", []inspect.Net{{Device: "eth7", Address: netip.MustParsePrefix("192.0.2.13/24")}}
	c.Machines = append(c.Machines, third)
	for i := range c.Machines {
		m := &c.Machines[i]
		m.Groups, m.Modules["nfsd"] = map[string]string{}, true
		maps.Copy(m.Files, map[string]inspect.File{"/usr/sbin/rpc.nfsd": {}, "/sbin/mount.nfs": {}})
	}
	c.Machines[0].Files[databaseDir] = inspect.File{}
	c.Resources, c.Options, c.Voters, c.Here = []string{"app"}, optionsOf("stonith-enabled=false"), 3, "a"
	return c
}

func farmUpdate(c *Cluster, changes string) (Update, string, error) {
	u, err := update(c, c.Here, strings.Fields(changes)...)
	if err != nil {
		return u, "", err
	}
	work, err := u.Plan(*c)
	return u, scriptsOf(slices.Concat(work.Before, work.After)), err
}

func scriptsOf(steps []Step) (all string) {
	for _, s := range steps {
		all += s.Script + "\n"
		if s.Action != nil {
			all += fmt.Sprintf("%T%[1]v\n", s.Action)
		}
	}
	return all
}

func wantInOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("%q is missing or comes too early in:\n%s", part, text)
		}
	}
}

func TestPairGrowsAndShrinks(t *testing.T) {
	c := grownPair(t)
	grown, scripts, err := farmUpdate(c, "webs=c,a")
	if err != nil {
		t.Fatal(err)
	}
	wantInOrder(t, scripts, "SetProperty{unfenced-takeover confirm}", "SetAttribute{c needs-fencing false}", "mask nfs-server", "SetAttribute{a lamp-share prepared}", "SetAttribute{a lamp-web prepared}")
	wantInOrder(t, grown.To.Script(), `clientspec="127.0.0.1 192.0.2.11 192.0.2.13"`, `allow="192.0.2.11 192.0.2.13"`, "device=eth7", "real 192.0.2.13:443 node=c")
	if !slices.Equal(grown.From.Rendered.Files, grown.To.Rendered.Files) {
		t.Error("growing changes the pair's files")
	}

	c.Machines[0].Answers, c.Machines[1].Answers, c.Here = grown.To.Answers.Text, grown.To.Answers.Text, "c"
	c.Machines[0].Sites = map[string]inspect.Saved{lampPair: {Text: grown.To.Answers.Text, Written: time.Now()}}
	c.Machines[0].Rendered, c.Machines[1].Rendered = new(grown.Finish().Record.Text), new(grown.Finish().Record.Text)
	_, plan, err := planned(c, "lamp-pair")
	if err != nil {
		t.Fatal(err)
	}
	wantInOrder(t, scriptsOf(plan.Steps["c"]), "disable --now apache2 mariadb", "--to c /etc/apache2", "SetAttribute{c lamp-web prepared}")

	c.Here = "a"
	c.Attributes["a"]["lamp-share"], c.Attributes["c"] = "prepared", map[string]string{"lamp-web": "prepared"}
	c.Options = optionsOf("stonith-enabled=false", "voting-nodes=data")
	c.Machines[2] = inspect.Machine{Node: "c", Error: "offline"}
	if same, _, err := farmUpdate(c, ""); err != nil || !same.Done() {
		t.Errorf("a dead machine changes the site: %v", err)
	}
	shrunk, scripts, err := farmUpdate(c, "webs=none")
	if err != nil || shrunk.To.Answers != grown.From.Answers {
		t.Fatalf("%v, with the answers\n%s", err, shrunk.To.Answers.Text)
	}
	wantInOrder(t, scripts, "DeleteAttribute{c lamp-web}", "DeleteAttribute{a lamp-share}", "unmask")
	work, _ := shrunk.Plan(*c)
	wantInOrder(t, scriptsOf(work.Undo), "SetAttribute{a lamp-share prepared}", "SetAttribute{c lamp-web prepared}")
}

func TestFarmIsRefused(t *testing.T) {
	for _, tc := range []struct {
		changes, want string
		spoil         func(*Cluster)
	}{
		{"webs=a,d", "no address of d is known", nil},
		{"webs=a,c share-address=192.0.2.13", "also used for something else", nil},
		{"php=c", "needs web=nginx", nil},
		{"directors=c", "only director", nil},
		{"share-address=192.0.2.9", "only to a farm", nil},
		{"webs=a,c", "apt install nfs-common", func(c *Cluster) { delete(c.Machines[2].Files, "/sbin/mount.nfs") }},
		{"webs=a,c", "usermod -u 33 www-data on c", func(c *Cluster) { c.Machines[2].Users["www-data"] = "48" }},
		{"webs=a,b", "files-nfs", func(c *Cluster) { c.NFSServer = "files-nfs" }},
		{"webs=a,b", "resource name lvs", func(c *Cluster) { c.Resources = append(c.Resources, "lvs") }},
	} {
		c := grownPair(t)
		if tc.spoil != nil {
			tc.spoil(c)
		}
		if _, _, err := farmUpdate(c, tc.changes); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want %q", tc.changes, err, tc.want)
		}
	}
}

func TestSubstituteIsNotTheActiveMachine(t *testing.T) {
	c := grownPair(t)
	c.Machines[0].Files[lamp.SubstituteMarker] = inspect.File{}
	if u, err := update(c, "a", "webs=a,b"); err != nil || u.Active || !u.AwaitsLeader {
		t.Errorf("a machine that mounts the site over NFS would change it: %v", err)
	}
}

func TestDirectorsStopBeforeTheyAreDeleted(t *testing.T) {
	c := grownPair(t)
	grown, _, err := farmUpdate(c, "webs=a,b directors=b,c")
	if err != nil {
		t.Fatal(err)
	}
	c.Machines[0].Answers, c.Machines[1].Answers = grown.To.Answers.Text, grown.To.Answers.Text
	c.Resources = grown.To.IDs("primitive", "clone")
	for changes, want := range map[string]string{"directors=none": "StopResources{[directors site-real]}", "directors=none webs=none": "StopResources{[directors reals share-routes]}"} {
		_, scripts, _ := farmUpdate(c, changes)
		wantInOrder(t, scripts, want)
	}
}
