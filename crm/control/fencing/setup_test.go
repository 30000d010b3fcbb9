package fencing

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/config/options"
	"systole/resources"
)

// setupOf reads crm text in a cluster of n1, n2 and n3 for the target n3.
func setupOf(t *testing.T, text string) Setup {
	t.Helper()
	d := clitext.NewDraft(nil)
	if err := d.Load("node n1 attributes rack=1\nnode n2 attributes rack=2\nnode n3\n"+text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	return Read(effective.Read(cib.New("cib").Append(d.Configuration()), time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)), "n3", []string{"n1", "n2", "n3"})
}

func TestDevicesAreWhatTheSchedulerSees(t *testing.T) {
	const d, other = "primitive d stonith:fence_x params pcmk_host_list=n3", "\nprimitive r ocf:test:Toy\n"
	const everywhere, notOnN1 = "d:n3 by n1 n2", "d:n3 by n2"
	for _, c := range []struct{ name, text, want string }{
		{"plain", d, everywhere},
		{"higher score", `primitive d stonith:fence_x params 1: pcmk_host_map="n3:old" params 2: pcmk_host_map="n3:new"`, "d:new by n1 n2"},
		{"template", "rsc_template t stonith:fence_x\nprimitive d @t params pcmk_host_list=n3", everywhere},
		{"parameters of a template", "rsc_template t stonith:fence_x params pcmk_host_map=n3:7\nprimitive d @t", "d:7 by n1 n2"},
		{"shared set", "primitive p stonith:fence_x params $id=shared pcmk_host_list=n2\nprimitive d stonith:fence_x params $id-ref=shared", ""},
		{"parameters of a group", "primitive d stonith:fence_x\ngroup g d params pcmk_host_map=n3:7", "d:7 by n1 n2"},
		{"parameters by node", "primitive d stonith:fence_x params 2: rule rack eq 2 pcmk_host_map=n3:8 params 1: pcmk_host_map=n3:7", "d:7 by n1, d:8 by n2"},
		{"parameters by date", "primitive d stonith:fence_x params 2: rule date lt 2029-01-01 pcmk_host_map=n3:8 params 1: pcmk_host_map=n3:7", "d:7 by n1 n2"},
		{"node in capitals", "primitive d stonith:fence_x params pcmk_host_map=N3:7", "d:7 by n1 n2"},
		{"another node in capitals", "node N3\nprimitive d stonith:fence_x params pcmk_host_map=N3:7", ""},
		{"clone", d + "\nclone c d", everywhere},

		{"disabled", d + " meta target-role=Stopped", ""},
		{"disabled in lower case", d + " meta target-role=stopped", ""},
		{"disabled group", d + "\ngroup g d meta target-role=Stopped", ""},
		{"disabled clone of a group", d + "\ngroup g d\nclone c g meta target-role=STOPPED", ""},
		{"disabled template", "rsc_template t stonith:fence_x meta target-role=Stopped\nprimitive d @t", ""},
		{"disabled by reference", "primitive r ocf:test:Toy meta $id=off target-role=Stopped\n" + d + " meta $id-ref=off", ""},
		{"disabled by default", d + "\nrsc_defaults target-role=Stopped", ""},
		{"enabled against the default", d + " meta target-role=Started\nrsc_defaults target-role=Stopped", everywhere},
		{"disabled long ago", d + " meta rule date lt 2029-01-01 target-role=Stopped", everywhere},

		{"banned", d + "\nlocation l d -inf: n1", notOnN1},
		{"banned in capitals", d + "\nlocation l d -inf: N1", notOnN1},
		{"banned by rule", d + "\nlocation l d rule -inf: rack eq 1", notOnN1},
		{"banned long ago", d + "\nlocation l d rule -inf: rack eq 1 and date lt 2029-01-01", everywhere},
		{"banned group", d + other + "group g r d\nlocation l g -inf: n1", notOnN1},
		{"banned clone", d + "\nclone c d\nlocation l c -inf: n1", notOnN1},
		{"banned by pattern", d + "\nlocation l /^d/ -inf: n1", notOnN1},
		{"banned by tag", d + "\ntag all: d\nlocation l all -inf: n1", notOnN1},
		{"banned in a set", d + other + "location l { r d } -inf: n1", notOnN1},
		{"banned template", "rsc_template t stonith:fence_x\nprimitive d @t params pcmk_host_list=n3\nlocation l t -inf: n1", notOnN1},
		{"another resource banned", d + other + "location l r -inf: n1", everywhere},
		{"only disliked", d + "\nlocation l d -100: n1", everywhere},
		{"banned everywhere", d + "\nlocation l d rule -inf: defined rack", "d:n3 by "},
	} {
		var got []string
		for _, d := range setupOf(t, c.text).Devices {
			if d.ID == "d" && d.Knows("n3") != No {
				got = append(got, fmt.Sprintf("%s:%s by %s", d.ID, d.Port("n3"), strings.Join(d.Nodes, " ")))
			}
		}
		if got := strings.Join(got, ", "); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// A ban shows whose BMC a device is only if it is the one ban that is meant for this device alone.
func TestABanNamesTheOwnerOfABMC(t *testing.T) {
	for text, want := range map[string]bool{
		"location l bmc rule -inf: #uname eq n3":           true,
		"location l bmc -inf: n3\nlocation w /./ -inf: n2": true,
		"location l bmc rule -inf: #uname ne n1":           false,
		"location l /./ -inf: n3":                          false,
		"group g bmc r\nlocation l g -inf: n3":             false,
	} {
		p := &power{offers: map[string]string{"bmc": "status"}}
		_, err := Fence(t.Context(), setupOf(t, "primitive bmc stonith:fence_x\nprimitive r ocf:test:Toy\n"+text), Request{Target: "n3", Action: "off"}, p.run)
		if (err == nil) != want {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestLevelsAreEffectiveToo(t *testing.T) {
	const devices = "rsc_template t stonith:fence_x\nprimitive a @t\nprimitive b @t params 2: rule rack eq 2 pcmk_host_map=n3:8 params 1: pcmk_host_map=n1:7\n"
	for text, want := range map[string]string{
		"fencing_topology n3: a b":                                     "a off n3",
		"fencing_topology N3: b":                                       "b off 8",
		"group g a meta target-role=stopped\nfencing_topology n3: a b": "b off 8",
		"node n3 attributes 1: row=1 attributes 2: row=2\nfencing_topology attr:row=2 b a": "b off 8",
	} {
		p := &power{}
		if _, err := Fence(t.Context(), setupOf(t, devices+text), Request{Target: "n3", Action: "off"}, p.run); err != nil || strings.Join(p.calls, ", ") != want {
			t.Errorf("%s: %q, %v; want %q", text, p.calls, err, want)
		}
	}
}

// Other releases read these names.
func TestACallKeepsItsFields(t *testing.T) {
	const want = `{"Device":{"ID":"d","Agent":"","Params":null,"Banned":null},"Action":"","Target":"","Port":"","Timeout":0}`
	if got, err := json.Marshal(Call{Device: Device{ID: "d", Nodes: []string{"n1"}}}); string(got) != want {
		t.Errorf("%s, %v; want %s", got, err, want)
	}
}

func TestCallIsReadInBothForms(t *testing.T) {
	for _, text := range []string{
		`{"Device": {"Params": {"pcmk_purpose": "requested", "pcmk_target_boot": "7"}}}`,
		`{"Purpose": "requested", "Boot": 7}`,
	} {
		var c Call
		if err := json.Unmarshal([]byte(text), &c); err != nil || c.Purpose() != Requested || c.Boot() != 7 {
			t.Errorf("%s has the purpose %q and the boot %d: %v", text, c.Purpose(), c.Boot(), err)
		}
		if got := c.For(Automatic).Purpose(); got != Automatic {
			t.Errorf("%s keeps the purpose %q", text, got)
		}
	}
}

// Release 1.5.0 reads the purpose and the boot only among the device's parameters.
func TestCallIsWrittenInTheOldForm(t *testing.T) {
	c := Call{Device: Device{Agent: resources.FenceSBD}, Target: "n1"}.For(Requested).WithBoot(func(string) uint64 { return 7 })
	if params := c.Device.Params; params["pcmk_purpose"] != "requested" || params["pcmk_target_boot"] != "7" {
		t.Errorf("the parameters are %v", params)
	}
}

func TestActionLimit(t *testing.T) {
	for params, want := range map[string]time.Duration{"": 4, "pcmk_action_limit=1": 4, "pcmk_action_limit=2": 2, "pcmk_action_limit=-1": 1} {
		synctest.Test(t, func(t *testing.T) {
			var limiter Limiter
			run := limiter.Around(func(context.Context, Call) (resources.Result, string) {
				time.Sleep(time.Second)
				return resources.Result{}, "n1"
			})
			var all sync.WaitGroup
			began := time.Now()
			for _, id := range []string{"d", "d", "d", "d", "another"} {
				s := setupOf(t, "primitive "+id+" stonith:fence_x params pcmk_host_check=none "+params)
				all.Go(func() {
					if _, err := Fence(t.Context(), s, Request{Target: "n3", Action: "reboot"}, run); err != nil {
						t.Error(err)
					}
				})
			}
			if all.Wait(); time.Since(began) != want*time.Second {
				t.Errorf("%q: four actions of a second took %v, want %v", params, time.Since(began), want*time.Second)
			}
		})
	}
}

// Whoever gives up waiting has not fenced anybody.
func TestAWaitForATurnCanBeEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var limiter Limiter
		s := setupOf(t, "primitive d stonith:fence_x params pcmk_host_check=none")
		limiter.take(s.Devices[0])
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		p := &power{}
		if _, err := Fence(ctx, s, Request{Target: "n3", Action: "off"}, limiter.Around(p.run)); err == nil || p.calls != nil {
			t.Errorf("%v, calls %q", err, p.calls)
		}
	})
}

// Each parameter in the reference changes what a device is asked, or when.
func TestEveryParameterHasAnEffect(t *testing.T) {
	elsewhere := map[string]string{
		"pcmk_action_limit": "TestActionLimit", "pcmk_monitor_timeout": "crm/config/effective.TestStartOfADevice", "pcmk_host_argument": "agents/fence.TestInput",
		"pcmk_monitor_action": "agents/fence.TestDevicesOwnWords", "pcmk_monitor_retries": "agents/fence.TestDevicesOwnWords",
	}
	values := map[string]string{
		"action": "other", "timeout": "7s", "retries": "3", "map": "n3:7", "list": "n1", "check": "none", "max": "4s", "base": "4s",
	}
	// A device that lists the target and can do nothing else, and one that can only say that the target is off.
	calls := func(param string) (calls []string) {
		synctest.Test(t, func(t *testing.T) {
			s, began := setupOf(t, "primitive d stonith:fence_x params ip=x "+param), time.Now()
			for _, offers := range []string{"list", "status"} {
				for _, works := range []bool{true, false} {
					for _, action := range []string{"reboot", "off", "on"} {
						_, _ = Fence(t.Context(), s, Request{Target: "n3", Action: action, Share: 0.5}, func(_ context.Context, c Call) (resources.Result, string) {
							calls = append(calls, fmt.Sprint(c.Action, c.Port, c.Timeout, time.Since(began)))
							switch {
							case c.Action == actionMetadata:
								return resources.Result{Stdout: []byte(`<resource-agent name="x"><actions><action name="` + offers + `"/></actions></resource-agent>`)}, "n1"
							case works && c.Action == offers:
								return resources.Result{Stdout: []byte("n3")}, "n1"
							}
							return resources.Result{Code: resources.ErrGeneric}, "n1"
						})
					}
				}
			}
		})
		return calls
	}
	plain := calls("")
	for _, p := range options.DeviceParameters() {
		value := values[p.Name[strings.LastIndexByte(p.Name, '_')+1:]]
		if elsewhere[p.Name] == "" && (value == "" || slices.Equal(calls(p.Name+"="+value), plain)) {
			t.Errorf("%s=%s changes nothing", p.Name, value)
		}
	}
}
