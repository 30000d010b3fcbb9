package controller

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

func (s *script) loadText(text string) {
	s.t.Helper()
	draft := clitext.NewDraft(s.cib.Configuration())
	if err := draft.Load(text, clitext.LoadUpdate); err != nil {
		s.t.Fatal(err)
	}
	var err error
	if s.cib, err = cib.FromRoot(s.cib.Root().ReplaceChild(0, draft.Configuration())); err != nil {
		s.t.Fatal(err)
	}
	s.index++
	s.step(CIBChanged{CIB: s.cib, Index: s.index})
}

// happened records operations of the form "NODE RESOURCE ACTION CODE, ...". The action "recurring" is a monitor, and migrations go from a to c.
func (s *script) happened(agent, operations string) {
	s.t.Helper()
	for f := range slices.Chunk(strings.Fields(strings.ReplaceAll(operations, ",", "")), 4) {
		r := command.Result{Node: f[0], Resource: f[1], Operation: f[2], Call: int(s.index), Class: "ocf", Provider: "systole", Type: agent}
		r.RC, _ = strconv.Atoi(f[3])
		r.Key = transition.Key{UUID: "u7"}.String()
		switch r.Operation {
		case "monitor":
			r.Key = transition.Key{UUID: "u7", TargetRC: resources.NotRunning}.String()
		case "recurring":
			r.Operation, r.IntervalMS = "monitor", 1000
		case "migrate_to":
			r.Extra = map[string]string{"migrate_source": "a", "migrate_target": "c"}
		}
		switch f[3] {
		case "pending":
			r.Call, r.Status, r.RC = -1, int(resources.StatusPending), 193
		case "1", "5", "9":
			r.Failure = command.Counted
		}
		s.commitResult(r)
	}
}

const (
	cloned     = "\nclone rs r"
	promotable = cloned + " meta promotable=true"
)

// lossesOfC have a resource r. Its configuration is "primitive r AGENT" and the rest.
var lossesOfC = map[string]struct {
	agent, rest, history string
	formerAgent          string
	excused, timesOut    bool
}{
	"stopped":          {agent: "mysql", history: "c r stop 0", excused: true, timesOut: true},
	"never looked for": {agent: "mysql", rest: "\nlocation l r resource-discovery=never -inf: c", excused: true, timesOut: true},
	"not installed":    {agent: "mysql", history: "c r monitor 5", excused: true, timesOut: true},
	"no probes":        {agent: "mysql", rest: "\nproperty p: enable-startup-probes=false", excused: true, timesOut: true},
	"a web server":     {agent: "nginx", rest: cloned, history: "c r start 0", excused: true, timesOut: true},
	"a stopped clone":  {agent: "mysql", rest: promotable, history: "a r promote 0, c r monitor 7", excused: true, timesOut: true},
	"an address":       {agent: "IPaddr2", history: "c r start 0", timesOut: true},
	"a replica":        {agent: "mysql", rest: promotable, history: "c r start 0", timesOut: true},
	"demoted":          {agent: "mysql", rest: promotable, history: "c r promote 0, c r recurring 8, c r demote 0", timesOut: true},

	"running":            {agent: "mysql", history: "c r start 0"},
	"starting":           {agent: "mysql", history: "c r monitor 7, c r start pending"},
	"a failed stop":      {agent: "mysql", history: "c r stop 1"},
	"crashed":            {agent: "mysql", history: "c r start 0, c r recurring 7"},
	"cleaned up":         {agent: "mysql"},
	"unmanaged":          {agent: "mysql", rest: " meta is-managed=false", history: "c r start 0"},
	"started by hand":    {agent: "mysql", history: "c r stop 0, c r recurring 0"},
	"deleted":            {agent: "mysql", history: "c r stop 0, c old start 0"},
	"another agent":      {agent: "nginx", formerAgent: "mysql", rest: cloned, history: "c r start 0"},
	"arriving":           {agent: "VirtualDomain", history: "a r start 0, c r monitor 7, a r migrate_to pending"},
	"arrived":            {agent: "VirtualDomain", history: "a r start 0, c r monitor 7, a r migrate_to 0"},
	"a failed migration": {agent: "VirtualDomain", history: "a r start 0, c r monitor 7, a r migrate_to 1, a r stop 0"},
	"being promoted":     {agent: "mysql", rest: promotable + " clone-max=1", history: "c r start 0, c r promote pending"},
	"a failed demotion":  {agent: "mysql", rest: promotable + " clone-max=1", history: "c r demote 1"},
	"not stopped":        {agent: "mysql", rest: promotable + " clone-max=1", history: "c r demote 1, c r stop 1"},
	"uninstalled":        {agent: "mysql", history: "c r start 0, c r recurring 5"},
	"a failed probe":     {agent: "mysql", history: "c r monitor 1"},
	"promoted by hand":   {agent: "mysql", rest: promotable + " clone-max=1", history: "c r start 0, c r recurring 8"},
	"a failed primary":   {agent: "mysql", rest: promotable, history: "c r start 0, c r recurring 9"},
	"a failed monitor":   {agent: "mysql", history: "c r stop 0, c r recurring 1"},
	"a reloaded primary": {agent: "mysql", rest: promotable + " clone-max=1", history: "c r promote 0, c r recurring 8, c r start 0"},
	"once promotable":    {agent: "mysql", rest: cloned, history: "c r promote 0"},
	"a banned instance":  {agent: "Filesystem", rest: cloned + " meta clone-max=2\nlocation l rs -inf: c", history: "c r start 0"},
	"a unique instance":  {agent: "Filesystem", rest: cloned + " meta globally-unique=true", history: "c r:0 start 0, c r:1 stop 0, c r:2 stop 0"},
	"GFS2":               {agent: "Filesystem", rest: " params fstype=gfs2" + cloned, history: "c r start 0"},
	"the lock manager":   {agent: "controld", rest: cloned, history: "c r start 0"},
}

// playLosses gives the verdicts on c to two DCs in turn, and checks whether c then counts as stopped.
func playLosses(t *testing.T, settings string, want func(name string) bool, verdicts ...Event) {
	for name, c := range lossesOfC {
		s := newScript(t, "a b c")
		s.elect("a", "b", "c")
		s.loadText(settings + "\nprimitive r ocf:systole:" + c.agent + c.rest)
		s.happened(cmp.Or(c.formerAgent, c.agent), c.history)
		for dc := range 2 {
			for _, e := range verdicts {
				s.step(e)
				s.commit()
			}
			if got := command.RecordOf(s.cib, "c").Silent(); got != want(name) {
				t.Errorf("%s: DC %d takes c for stopped: %v", name, dc, got)
				break
			}
			s.step(Elected{Term: 8, UUID: "u8", CIB: s.cib, Index: s.index})
			s.ready("a")
			s.commit()
		}
	}
}

func TestWhoIsExcused(t *testing.T) {
	for _, fencing := range []string{"true", "false"} {
		t.Run("fencing="+fencing, func(t *testing.T) {
			settings := "node 3: c attributes needs-fencing=false\nproperty o: stonith-enabled=" + fencing
			playLosses(t, settings, func(name string) bool { return lossesOfC[name].excused }, NodeLost{Node: "c"})
		})
	}
}

func TestNobodyIsExcusedByDefault(t *testing.T) {
	playLosses(t, "", func(string) bool { return false }, NodeLost{Node: "c"})
}

func TestWhoWaitsForConfirmation(t *testing.T) {
	const settings = "property o: stonith-enabled=false unfenced-takeover=confirm"
	playLosses(t, settings, func(name string) bool { return lossesOfC[name].timesOut }, NodeLost{Node: "c"}, NodeProven{Node: "c"})
}

// Only unmanaged resources stay behind like this. Deleting their history would let them start elsewhere later.
func TestWhatANodeLeavesBehind(t *testing.T) {
	for history, want := range map[string]bool{
		"c r stop 0": false, "c r monitor 5": false,
		"c r start 0": true, "c r promote 0, c r demote 1": true, "c r stop 1": true, "c r stop 0, c r recurring 0": true,
	} {
		s := newScript(t, "a b c", noFencing...)
		s.elect("a", "b", "c")
		s.happened("mysql", history)
		s.step(NodeLeft{Node: "c"})
		s.commit()
		if got := command.RecordOf(s.cib, "c").Behind; got != want {
			t.Errorf("after %q, something is left behind: %v", history, got)
		}
	}
}
