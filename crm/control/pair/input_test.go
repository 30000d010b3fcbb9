package pair

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/consensus/command"
	"systole/crm/control/planner"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
)

var paperTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// onPaper returns a pair at rest. Its resources prefer the node home; vip and web hold no data, and app may.
func onPaper(t *testing.T, home, text string) *cib.CIB {
	t.Helper()
	root := cib.Empty().Root().With("have-quorum", "1")
	states := cib.New("status")
	for _, n := range []string{"a", "b"} {
		states = states.Append(cib.New("node_state", "id", n, "uname", n, "in_ccm", "true", "crmd", "online", "join", "member", "expected", "member"))
	}
	c := reconfigured(t, withSection(root, states), `node a
node b
property stonith-enabled=false
primitive vip IPaddr2
primitive app ocf:own:app
location home /.*/ 10: `+home+"\n"+text)
	for node, points := range map[string]string{home: "100", otherNode[home]: "5"} {
		scores := &command.Attrs{Node: node, Changes: []command.AttrChange{{Name: "master-app", Value: points}}}
		c, _ = command.Apply(c, command.Entry{Kind: command.KindAttrs, Attrs: scores})
	}
	rounds := planner.Settle(c.Root(), paperTime, 10)
	return reconfigured(t, rounds[len(rounds)-1].CIB, "")
}

var otherNode = map[string]string{"a": "b", "b": "a"}

func reconfigured(t *testing.T, root *cib.Element, text string) *cib.CIB {
	t.Helper()
	draft := clitext.NewDraft(root.Child("configuration"))
	if err := draft.Load(text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	c, err := cib.FromRoot(withSection(root, draft.Configuration()))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func scopeOn(c *cib.CIB, node string) Scope {
	scope := Scope{Self: node, Peer: otherNode[node], Own: map[string]bool{}}
	s := status.Unpack(c.Root(), paperTime)
	n, _ := s.Node(node)
	for _, i := range n.Active {
		scope.Own[s.Resources[i].BaseID] = s.Resources[i].Role == status.RolePromoted
	}
	return scope
}

// played lets the DC of a branch plan three times. It returns what was done: +vip for a start, -vip for a stop, ^vip for a promotion.
func played(t *testing.T, s Scope, c *cib.CIB) string {
	t.Helper()
	c, _ = command.Apply(c, s.Take(c, paperTime))
	done := ids{}
	for range 3 {
		plan := planner.Run(s.Input(c, paperTime).Root(), paperTime).Plan
		run := simulate.Execute(c.Root(), plan.Graph, simulate.ExecuteOptions{At: paperTime})
		for _, step := range run.Steps {
			a := step.Action
			sign := map[string]string{"start": "+", "stop": "-", "promote": "^"}[a.Task]
			if sign != "" && a.Node != "" {
				done[sign+status.BaseName(a.Resource.ID)] = true
			}
		}
		c = reconfigured(t, run.CIB, "")
	}
	return strings.Join(slices.Sorted(maps.Keys(done)), " ")
}

func TestOneMachineTakesWhatTheOtherGivesUp(t *testing.T) {
	const (
		web       = "primitive web nginx\n"
		fs        = "primitive fs Filesystem\n"
		primary   = "clone apps app meta promotable=true\n"
		unmanaged = "primitive app ocf:own:app meta is-managed=false"
	)
	for _, c := range []struct {
		reach          Reach
		text, later    string
		taken, givenUp string
	}{
		{Nothing, "group g vip app", "", "", ""},
		{Addresses, "", "", "+vip", "-vip"},
		{Addresses, "group g vip app", "", "+vip", "-vip"},
		{Addresses, "group g app vip", "", "", ""},
		{Addresses, web + "group g vip app web", "", "+vip", "-vip"},
		{Addresses, web + "group g vip web app", "", "+vip +web", "-vip -web"},
		{Addresses, web + "group g vip app\ncolocation c inf: web g", "", "+vip", "-vip"},
		{Addresses, web + "group g vip app\norder o Mandatory: g web", "", "+vip +web", "-vip -web"},
		{Addresses, fs + "group g fs app\ncolocation c inf: g vip\norder o Mandatory: vip g", "", "+vip", "-vip"},
		{Addresses, "colocation c inf: app vip\norder o Mandatory: vip app", "", "+vip", "-vip"},
		{Addresses, "colocation c inf: vip app\norder o Mandatory: vip app", "", "", ""},
		{Addresses, "colocation c 100: vip app", "", "+vip", "-vip"},
		{Addresses, "order o Mandatory: app vip", "", "+vip", "-vip"},
		{Addresses, web + "colocation c inf: vip app web\norder o Mandatory: vip app web", "", "+vip", "-vip"},
		{Addresses, web + "colocation c inf: ( app web ) vip\norder o Mandatory: vip ( app web )", "", "+vip +web", "-vip -web"},
		{Addresses, web + "tag all app web\norder o Mandatory: vip all", "", "+vip +web", "-vip -web"},
		{Addresses, "clone apps app\ncolocation c inf: vip apps\norder o Mandatory: apps vip", "", "+vip", "-vip"},
		{Addresses, "clone apps app meta clone-max=1\ncolocation c inf: apps vip\norder o Mandatory: vip apps", "", "+vip", "-vip"},
		{Addresses, primary + "colocation c inf: vip apps:Promoted", "", "", ""},
		{Addresses, primary + "colocation c inf: vip apps", "", "+vip", "-vip"},
		{Addresses, primary + "colocation c inf: apps:Promoted vip\norder o Mandatory: vip:start apps:promote", "", "+vip", "-vip"},
		{Addresses, "location l vip -inf: AWAY", "", "", ""},
		{Addresses, "primitive nfs Filesystem params fstype=nfs\ngroup g nfs vip app", "", "+nfs +vip", "-vip"},
		{Addresses, "primitive ip IPaddr2 params $id=p ip=1\nprimitive db mysql params $id-ref=p\ngroup g ip db", "", "+ip +vip", "-ip -vip"},
		{Addresses, "", "primitive vip IPaddr2 meta is-managed=false", "", ""},
		{Addresses, "group g vip app", unmanaged, "+vip", "-vip"},
		{Everything, "group g vip app", "", "+app +vip", "-app -vip"},
		{Everything, primary + "colocation c inf: vip apps:Promoted", "", "+vip ^app", "-app -vip"},
		{Everything, "", unmanaged, "+vip", "-vip"},
		{Everything, "group g app vip", unmanaged, "", ""},
		{Everything, fs + "group g fs app", unmanaged, "+vip", "-vip"},
		{Everything, "group g vip app", "group g vip app meta maintenance=true", "", ""},
		{Everything, primary, "clone apps app meta promotable=true maintenance=true", "+vip", "-vip"},
		{Everything, "", "rsc_defaults is-managed=false", "", ""},
	} {
		for home, away := range otherNode {
			doc := reconfigured(t, onPaper(t, home, strings.ReplaceAll(c.text, "AWAY", away)).Root(), c.later)
			taker, giver := scopeOn(doc, away), scopeOn(doc, home)
			taker.Takes, giver.GivesUp = c.reach, c.reach
			taken, givenUp := played(t, taker, doc), played(t, giver, doc)
			if taken != c.taken || givenUp != c.givenUp {
				t.Errorf("%v on %s, %q, then %q: got %q and %q, want %q and %q", c.reach, home, c.text, c.later, taken, givenUp, c.taken, c.givenUp)
			}
		}
	}
}

func TestAContestedAddressIsReleasedWhateverItIsColocatedWith(t *testing.T) {
	c := onPaper(t, "a", "group g app vip")
	scope := Yielded.Scope(scopeOn(c, "a"), Facts{Takeover: Addresses, LostAddressConflict: true}, false)
	scope = Yielded.Scope(scope, Facts{Takeover: Addresses}, false)
	if got := played(t, scope, c); got != "-vip" {
		t.Errorf("got %q", got)
	}
}

func TestThePeersResourcesDoNotBlockAStop(t *testing.T) {
	for text, want := range map[string]string{
		"location l app 100: b\norder o Mandatory: vip app":                                   "-vip",
		"clone apps app\norder o Mandatory: vip apps":                                         "-app -vip",
		"clone apps app meta clone-max=1\nlocation l apps 99: b\norder o Mandatory: vip apps": "-vip",
	} {
		c := reconfigured(t, onPaper(t, "a", text).Root(), "primitive vip IPaddr2 meta target-role=Stopped")
		if got := played(t, scopeOn(c, "a"), c); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// All members of the sets run on the peer and are left out. What remains of the constraint must not tie the replica to the stopped device.
func TestStandbyKeepsItsReplicaWhileTheFenceDeviceIsDown(t *testing.T) {
	for _, constraint := range []string{"order sets Mandatory: fs ( web vip )", "colocation sets inf: ( web vip ) fs"} {
		c := onPaper(t, "a", `primitive device stonith:fence_sbd
location down device -inf: a
location down-too device -inf: b
primitive fs Filesystem
primitive web nginx
group site fs web vip
clone apps app meta promotable=true
order after Mandatory: apps:promote site:start
colocation with inf: site apps:Promoted
`+constraint)
		if done := played(t, scopeOn(c, "b"), c); done != "" {
			t.Errorf("%s: the standby does %q", constraint, done)
		}
	}
}
