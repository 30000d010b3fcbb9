package console

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"systole/crm/admin/change"
	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/control/controller"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/integration/scheduler/world"
	_ "systole/integration/structure/seeded"
)

// manualsRoles are those of docs/security.md, and one that may do everything.
const manualsRoles = `role admin write cib
role viewer read cib deny secrets
role operator read cib deny secrets write status write xpath:"//constraints" write nodeattr:standby ` +
	`write xpath:"//meta_attributes/nvpair[@name='target-role' or @name='is-managed']"
`

// drawCluster returns a cluster whose resources have passwords, without the role of alice.
func drawCluster(t *rapid.T) string {
	pick := func(label string, of ...string) string { return rapid.SampledFrom(of).Draw(t, label) }
	text := "rsc_defaults migration-threshold=1 resource-stickiness=" + pick("stickiness", "0", "50", "200") + "\n"
	for _, id := range []string{"p", "q", "g1", "g2", "k", "s"} {
		text += fmt.Sprintf("primitive %s ocf:pacemaker:Dummy params passwd=secret-of-%[1]s op monitor interval=10s %s\n", id,
			pick("meta of "+id, "", "", "", "", "meta target-role=Stopped", "meta is-managed=false"))
	}
	text += "group g g1 g2\nclone ks k\nclone ss s meta promotable=true\n@attr a master-s 10\n@attr b master-s 5\n"
	for i := range rapid.IntRange(0, 4).Draw(t, "constraints") {
		text += fmt.Sprintf(pick("constraint", "location c%d p 100: a", "location c%d g 100: b", "location c%d q -inf: b", "colocation c%d inf: p g",
			"colocation c%d -inf: p q", "order c%d Mandatory: q p", "colocation c%d inf: q ss:Promoted"), i) + "\n"
	}
	return text + pick("standby", "", "", "@attr a standby on\n", "@attr b standby on\n")
}

// withRole builds a cluster in which alice has one of [manualsRoles].
func withRole(t *rapid.T, role, cluster string) *cib.Element {
	root, err := world.Parse("property enable-acl=true stonith-enabled=false\n" + cluster)
	roles := clitext.NewDraft(nil)
	if err := errors.Join(err, roles.Load(manualsRoles+"acl_target alice "+role, clitext.LoadUpdate)); err != nil {
		t.Fatal(err)
	}
	configuration := root.Child("configuration")
	return change.With(root, configuration, configuration.Append(roles.Configuration().Child("acls")))
}

// idle lets the controller's planner work on a CIB until it has nothing left to do.
func idle(t *rapid.T, root *cib.Element) *cib.CIB {
	plan := controller.Scheduler()
	for range 6 {
		c, err := cib.FromRoot(root)
		if err != nil {
			t.Fatal(err)
		}
		p, err := plan(c, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		if p.Graph.Empty() {
			return c
		}
		root = simulate.Execute(root, p.Graph, simulate.ExecuteOptions{At: time.Now()}).CIB
	}
	t.Skip("the cluster does not come to rest")
	return nil
}

// placement says of each running primitive whether it is promoted, by "primitive node".
func placement(c *cib.CIB) map[string]bool {
	s, all := status.Unpack(c.Root(), time.Now()), map[string]bool{}
	for _, r := range s.Resources {
		for _, n := range r.Active {
			if r.Kind == model.Primitive {
				all[r.BaseID+" "+s.NameOf(n)] = r.Role == status.RolePromoted
			}
		}
	}
	return all
}

// afterPreview returns a placement as it would be if the cluster did what a preview says.
func afterPreview(before map[string]bool, preview string) map[string]bool {
	after := maps.Clone(before)
	for line := range strings.Lines(preview) {
		action, isAction := strings.CutPrefix(line, "  * ")
		if !isAction || strings.Contains(action, "(blocked)") {
			continue
		}
		words := strings.Fields(action)
		verb, id := words[0], status.BaseName(words[1])
		nodes := slices.DeleteFunc(words[3:slices.Index(words, ")")], func(word string) bool { return word != "a" && word != "b" })
		from, to := id+" "+nodes[0], id+" "+nodes[len(nodes)-1]
		delete(after, from)
		if verb != "Stop" {
			after[to] = verb == "Promote" || verb != "Demote" && strings.Contains(action, "Promoted")
		}
	}
	return after
}

func (d *daemon) apply(e command.Entry) {
	next, _ := command.Apply(d.now(), e)
	d.become(next)
}

func (d *daemon) UpdateAttr(_ context.Context, u api.AttrUpdate) error {
	d.apply(command.Entry{Kind: command.KindAttrs, Attrs: &command.Attrs{Node: u.Node, Changes: []command.AttrChange{{Name: u.Name, Delete: true}}}})
	return nil
}

func (d *daemon) Resource(_ context.Context, r api.ResourceRequest) (api.ResourceReply, error) {
	for _, id := range effective.Read(d.now().Root(), time.Now()).WholeResource(r.Resource) {
		d.apply(command.Entry{Kind: command.KindCleanup, Cleanup: &command.Cleanup{Resource: id, FailedOnly: true}})
	}
	return api.ResourceReply{}, nil
}

func (d *daemon) Configuration(ctx context.Context) (api.CIBReply, error) { return d.CIB(ctx, false) }

const earlierVersion = "0.999"

func (d *daemon) HistoryShow(ctx context.Context, version string) (api.CIBReply, error) {
	if version != earlierVersion {
		return d.CIB(ctx, false)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return api.CIBReply{XML: d.earlier.Child("configuration").String(), Version: version}, nil
}

// Each role sees the plans of the administrator, and what it confirms is what the controller then does.
func TestPropPreviewIsWhatHappens(t *testing.T) {
	p := open(t)
	p.signIn()
	done := map[string]int{}
	rapid.Check(t, func(t *rapid.T) {
		text := drawCluster(t)
		failure := rapid.SampledFrom([]string{"", "p_monitor_10000@a=1", "g2_monitor_10000@b=1", "q_start_0@a=1"}).Draw(t, "failure")
		request := Request{
			Do:       rapid.SampledFrom(slices.Sorted(maps.Keys(actions))).Draw(t, "action"),
			Resource: rapid.SampledFrom([]string{"p", "q", "g", "g2", "ks", "ss"}).Draw(t, "resource"),
			Node:     rapid.SampledFrom([]string{"a", "b"}).Draw(t, "node"),
			Version:  earlierVersion,
		}
		var adminsAnswers, adminsPreview string
		for _, role := range []string{"admin", "operator", "viewer"} {
			before := idle(t, withRole(t, role, text))
			p.daemon.change(func() { p.daemon.earlier = withRole(t, role, text+"location earlier p inf: b\n") })
			if failure != "" {
				before = idle(t, pretend(p.T, before, simulate.Change{Kind: simulate.Operation, Value: failure}).Root())
			}
			p.daemon.become(before)
			_, why := p.ask(http.MethodGet, "/explain?resource="+request.Resource, nil, nil)
			_, whatIf := p.ask(http.MethodGet, "/failures", nil, nil)
			var shown, result Answer
			code, refusal := p.ask(http.MethodPost, "/preview", request, &shown)
			if role == "admin" {
				adminsAnswers, adminsPreview = why+whatIf, shown.Preview
			}
			if why+whatIf != adminsAnswers || code == http.StatusOK && shown.Preview != adminsPreview {
				t.Fatalf("the %s sees\n%s\nbut the admin\n%s", role, why+whatIf+shown.Preview, adminsAnswers+adminsPreview)
			}
			if strings.Contains(why+whatIf+refusal, "secret-of") {
				t.Fatalf("the %s sees a password", role)
			}
			var isOffered bool
			p.ask(http.MethodPost, "/permitted", request, &isOffered)
			if isOffered && code == http.StatusOK && !shown.Refused {
				if code, refusal = p.ask(http.MethodPost, "/act", confirmed{request, shown.Preview}, &result); code != http.StatusOK || result.Outdated {
					t.Fatalf("the %s has confirmed %q, but got %s", role, shown.Preview, refusal)
				}
				done[role]++
				done[request.Do]++
			} else {
				shown = Answer{}
			}
			want := afterPreview(placement(before), shown.Preview)
			if got := placement(idle(t, p.daemon.now().Root())); !maps.Equal(got, want) {
				t.Fatalf("the %s was shown\n%s\nbut %v has become %v", role, shown.Preview, placement(before), got)
			}
		}
	})
	t.Logf("carried out: %v", done)
	if done["admin"] == 0 || done["operator"] == 0 {
		t.Errorf("too few actions were carried out: %v", done)
	}
}
