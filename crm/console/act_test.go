package console

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"systole/crm/cli"
	"systole/crm/planning/simulate"
)

// operator gives alice the role that docs/security.md shows.
var operator = []string{
	`</cluster_property_set>`, `<nvpair id="opt-acl" name="enable-acl" value="true"/></cluster_property_set>`,
	`</constraints>`, `</constraints><acls><acl_role id="operator"><acl_permission id="o1" kind="read" xpath="/cib"/><acl_permission id="o2" kind="write" xpath="/cib/status"/>` +
		`<acl_permission id="o3" kind="write" xpath="//constraints"/></acl_role><acl_target id="alice"><role id="operator"/></acl_target></acls>`,
}

// A person sees what a change would do before it is made, and is named in the history after.
func TestActing(t *testing.T) {
	p := open(t, operator...)
	p.signIn()
	move := Request{Do: "move", Resource: "store", Node: "store-b"}
	before := p.daemon.now()
	var would Answer
	if status, text := p.ask(http.MethodPost, "/preview", move, &would); status != http.StatusOK || would.Command != "crm resource move store store-b" ||
		!slices.ContainsFunc(would.Lines, func(l string) bool { return strings.Contains(l, "db ( store-a -> store-b )") }) {
		t.Errorf("preview: %d %s", status, text)
	}
	if p.daemon.now() != before {
		t.Fatal("a preview changed the cluster")
	}
	var answer Answer
	if p.ask(http.MethodPost, "/act", confirmed{move, "another preview"}, &answer); !answer.Outdated || answer.Preview != would.Preview || p.daemon.now() != before {
		t.Fatalf("a move that was not previewed: %+v", answer)
	}
	if status, text := p.ask(http.MethodPost, "/act", confirmed{move, would.Preview}, nil); status != http.StatusOK || p.daemon.now().FindID("cli-prefer-store") == nil {
		t.Errorf("move: %d %s", status, text)
	}
	if all := p.daemon.changes; len(all) != 1 || all[0].User != "alice" {
		t.Errorf("history: %v", all)
	}
	for _, path := range []string{"/preview", "/act"} { // the role is about constraints
		if status, text := p.ask(http.MethodPost, path, Request{Do: "standby", Node: "web-1"}, nil); status == http.StatusOK || !strings.Contains(text, "alice may not change") {
			t.Errorf("%s of a standby: %d %s", path, status, text)
		}
	}
	p.token = "x"
	if status, _ := p.ask(http.MethodPost, "/act", Request{Do: "clear", Resource: "store"}, nil); status != http.StatusForbidden {
		t.Errorf("without the session's token: %d", status)
	}
}

// administrator gives alice the right to change everything.
var administrator = []string{operator[0], operator[1], operator[2], strings.Replace(operator[3], `kind="read"`, `kind="write"`, 1)}

// A role is offered exactly what it may do.
func TestPermitted(t *testing.T) {
	requests := []Request{{Do: "move", Resource: "vip", Node: "director-b"}, {Do: "cleanup", Resource: "vip"}, {Do: "unmanage", Resource: "vip"},
		{Do: "standby", Node: "web-1"}, {Do: confirm, Node: "store-a"}}
	for name, tt := range map[string]struct {
		role []string
		want []string
	}{
		"visitor":       {nil, nil},
		"mover":         {[]string{operator[0], operator[1], operator[2], strings.Replace(operator[3], "/cib/status", "//constraints", 1)}, []string{"move"}},
		"operator":      {operator, []string{"move", "cleanup"}},
		"administrator": {administrator, []string{"move", "cleanup", "unmanage", "standby", confirm}},
	} {
		p := open(t, slices.Concat(tt.role, unproven)...)
		p.signIn()
		p.daemon.become(pretend(t, p.daemon.now(), simulate.Change{Kind: simulate.Operation, Value: "vip_monitor_5000@director-a=1"}))
		before := p.daemon.now()
		var got []string
		for _, w := range requests {
			var yes bool
			if status, text := p.ask(http.MethodPost, "/permitted", w, &yes); status != http.StatusOK {
				t.Errorf("%s, %+v: %d %s", name, w, status, text)
			}
			if yes {
				got = append(got, w.Do)
			}
		}
		if !slices.Equal(got, tt.want) || p.daemon.now() != before {
			t.Errorf("%s is offered %v, want %v; the CIB has changed: %t", name, got, tt.want, p.daemon.now() != before)
		}
	}
}

// Only a role that may fence confirms that a node is off, and only of a node for which the cluster waits.
func TestConfirming(t *testing.T) {
	for _, tt := range []struct {
		changes []string
		node    string
		want    []string
	}{
		{slices.Concat(administrator, unproven), "store-a", []string{"store-a"}},
		{slices.Concat(administrator, unproven), "store-b", nil},
		{administrator, "store-a", nil}, // it is back
		{slices.Concat(operator, unproven), "store-a", nil},
	} {
		p := open(t, tt.changes...)
		p.signIn()
		request := Request{Do: confirm, Node: tt.node}
		var shown Answer
		p.ask(http.MethodPost, "/preview", request, &shown)
		status, text := p.ask(http.MethodPost, "/act", confirmed{request, shown.Preview}, nil)
		if !slices.Equal(p.daemon.off, tt.want) || (status == http.StatusOK) != (tt.want != nil) {
			t.Errorf("%s: %d %s; confirmed %v, want %v", tt.node, status, text, p.daemon.off, tt.want)
		}
	}
}

func TestStopGivesNoFalseReason(t *testing.T) {
	p := open(t, administrator...)
	p.signIn()
	if _, text := p.ask(http.MethodPost, "/preview", Request{Do: "stop", Resource: "vip"}, nil); !strings.Contains(text, `"Stop vip ( director-a )"`) {
		t.Error(text)
	}
}

// The end of a maintenance leaves an unmanaged resource so, and the user is warned.
func TestWarningsAreShown(t *testing.T) {
	p := open(t, operator[0], operator[1], operator[2], strings.Replace(operator[3], "//constraints", "//resources", 1), `</resources>`,
		`<primitive id="apart" class="ocf" provider="systole" type="Dummy"><meta_attributes id="am"><nvpair id="an" name="is-managed" value="false"/></meta_attributes></primitive></resources>`)
	p.signIn()
	if status, text := p.ask(http.MethodPost, "/preview", Request{Do: "manage", Resource: "apart"}, nil); status != http.StatusOK || !strings.Contains(text, "crm resource manage apart") {
		t.Errorf("%d %s", status, text)
	}
}

func TestCleaningUpIsShownFirst(t *testing.T) {
	p := open(t, operator...)
	p.signIn()
	p.daemon.become(pretend(t, p.daemon.now(), simulate.Change{Kind: simulate.Operation, Value: "vip_start_0@director-a=5"}))
	before := p.daemon.now()
	status, text := p.ask(http.MethodPost, "/preview", Request{Do: "cleanup", Resource: "vip"}, nil)
	if status != http.StatusOK || p.daemon.now() != before {
		t.Errorf("%d %s, changed: %t", status, text, p.daemon.now() != before)
	}
}

// A read-only user changes nothing, and no request becomes another command.
func TestRefusedRequests(t *testing.T) {
	p := open(t)
	p.signIn()
	before := p.daemon.now()
	for _, w := range []Request{
		{Do: "stop", Resource: "vip"}, {Do: "cleanup", Resource: "vip"}, {Do: "standby", Node: "web-1"}, {Do: "hands-on"},
		{Do: "stop", Resource: "--force"}, {Do: "stop", Resource: ""}, {Do: "move", Resource: "vip", Node: "PT5M"}, {Do: "rollback", Version: "0.1 force"}, {Do: "erase"}, {},
	} {
		if status, text := p.ask(http.MethodPost, "/act", w, nil); status == http.StatusOK || p.daemon.now() != before {
			t.Errorf("%+v: %d %s", w, status, text)
		}
	}
}

func TestQuestions(t *testing.T) {
	p := open(t)
	p.signIn()
	for path, want := range map[string]string{
		"/explain?resource=vip":                 `"resource":"vip"`,
		"/explain?resource=vip&node=director-b": `"node":"director-b"`,
		"/explain?resource=nothing":             "there is no resource nothing",
		"/explain?resource=--help":              "there is no resource --help",
		"/failures":                             `"outcomes"`,
		"/resource?resource=nothing":            "there is no resource nothing",
		"/node?node=nothing":                    "there is no node nothing",
		"/node?node=web-2":                      `"address":"[2001:db8::2]:7737"`,
		"/node?node=web-1":                      "the BMC does not answer",
		"/events?since=3:00":                    "is not a valid time",
		"/load":                                 `"node":"web-1"`,
		"/directors":                            `"reason":"answers\u003cb\u003e500`,
		"/diff?from=x&to=0.1":                   "invalid configuration version",
	} {
		if _, text := p.ask(http.MethodGet, path, nil, nil); !strings.Contains(strings.NewReplacer(" ", "", "\n", "").Replace(text), strings.ReplaceAll(want, " ", "")) {
			t.Errorf("%s: %.400s", path, text)
		}
	}
}

func FuzzRequest(f *testing.F) {
	f.Add("move", "vip", "web-1", "")
	f.Add("rollback", "", "", "0.1")
	f.Fuzz(func(t *testing.T, do, resource, node, version string) {
		args, err := Request{do, resource, node, version}.args(site(t).Root())
		for _, a := range args {
			if err == nil && (strings.HasPrefix(a, "-") || strings.ContainsAny(a, " \n/")) {
				t.Errorf("%q", args)
			}
		}
	})
}

// A command that fails half-way has not gone well, whatever it printed first.
func TestHalfDone(t *testing.T) {
	for complaint, fails := range map[string]bool{"ERROR: no quorum\n": true, "WARNING: b is lost\n": false, "": false} {
		s := &Server{runningCrm: make(chan struct{}, 1), Crm: func(_ context.Context, stdio *cli.IO, _ []string) int {
			stdio.Println("cleaned up on a")
			fmt.Fprint(stdio.Err, complaint)
			return 1
		}}
		if _, err := s.crm(t.Context()); (err != nil) != fails || fails && err.Error() != "cleaned up on a no quorum" {
			t.Errorf("%q: %v", complaint, err)
		}
	}
}

// confirmed is an action with the preview that the user has seen.
type confirmed struct {
	Request
	Preview string `json:"confirmed"`
}
