package drbd

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"systole/resources"
)

// warns checks the monitor in both roles; "" means that it must not warn. A probe never does.
func (f *fake) warns(state, words string) {
	f.Helper()
	for role, code := range map[string]resources.Code{secondary: resources.Degraded, primary: resources.DegradedPromoted} {
		f.write("state", strings.Replace(state, "role:Secondary", "role:"+role, 1))
		if words == "" {
			code = code.Plain()
		}
		r := f.does("monitor", code)
		if r.NeedsPerson != strings.Contains(r.Reason, ` run "`) {
			f.Errorf("%s: NeedsPerson is %v with the reason %q", role, r.NeedsPerson, r.Reason)
		}
		if !strings.Contains(r.Reason, words) {
			f.Errorf("%s: the reason is %q, want %q in it", role, r.Reason, words)
		}
		probe := resources.Op{Action: "monitor", Params: map[string]string{"drbd_resource": "r0"}}
		if r := f.agent.Execute(f.Context(), probe); r.Code != code.Plain() {
			f.Errorf("%s: the probe answers %+v", role, r)
		}
	}
}

func TestWarningsOfStates(t *testing.T) {
	f := newFake(t, down)
	f.write("version", "version: 9.2.12\n")
	const inSync = "Established peer-disk:UpToDate"
	f.warns(together, "")
	f.warns(with("Established", "VerifyS"), "")
	f.warns(with(" disk:UpToDate", " disk:Diskless client:yes"), "")
	f.warns(with("Connected", "StandAlone", inSync, "Off peer-disk:Outdated"), "Repair a split brain")
	f.warns(with("exists connection", "#", "exists peer-device", "#"), "StandAlone")
	f.warns(with("Connected", "NetworkFailure", inSync, "Off peer-disk:DUnknown"), "(Connecting)")
	f.warns(with(inSync, "SyncSource peer-disk:Inconsistent"), "is syncing")
	f.warns(with("Established", "SyncTarget", " disk:UpToDate", " disk:Inconsistent"), "is syncing")
	f.warns(with(inSync, "PausedSyncS peer-disk:Inconsistent"), "resume-sync")
	f.warns(with("Established", "Ahead"), "(Ahead)")
	f.warns(second("Diskless", upToDate), "lost its local disk")
	f.warns(second(upToDate, "Diskless"), "no disk on its peer")
	f.warns(second("Outdated", upToDate), "local disk is Outdated")
	f.warns(second(upToDate, "Outdated"), "peer's disk is Outdated")
}

func TestWarningsOfSettings(t *testing.T) {
	for _, c := range []struct {
		shown  string
		fences bool
		want   string
	}{
		{"protocol \tC; # default\nfencing resource-and-stonith;", true, ""},
		{"protocol \tB;", false, `set "protocol C"`},
		{"on-congestion pull-ahead;", false, `set "on-congestion block"`},
		{"fencing resource-only;", false, ""},
		{"fencing resource-and-stonith;\nfencing resource-only;", true, `set "fencing resource-and-stonith"`},
		{"quorum off;\nfencing dont-care; # default", true, "dont-care"},
		{"quorum majority;\nfencing dont-care; # default", true, ""},
	} {
		f := newFake(t, down)
		f.agent.cfg.Fencing = func(context.Context, resources.Op) (bool, error) { return c.fences, nil }
		f.write("shown", c.shown)
		f.warns(together, c.want)
	}
}

func TestWarningsOfTheFile(t *testing.T) {
	for drbdadm, want := range map[string]string{
		"echo 'shared-secret x;'; echo 'r0.res:4: Parse error' >&2; exit 10": "exit 10: r0.res:4",
		"[ $1 = dump ] || echo /dev/gone":                                    "the disk /dev/gone",
		`echo 'fence-peer "/gone --timeout 1h";'`:                            "handler /gone is",
		"echo 'protocol A;'":                                                 "protocol A",
	} {
		f := newFake(t, down)
		f.write("drbdadm", "#!/bin/sh\n"+drbdadm)
		f.warns(together, want)
	}
}

func FuzzParseSettings(f *testing.F) {
	f.Add("_remote_host {\n address\tipv6 [::1]:7788; # x\n}")
	f.Fuzz(func(t *testing.T, text string) {
		all := parseSettings(text)
		if len(all) > strings.Count(text, ";") || len(all.peers()) > len(all) {
			t.Errorf("%q gives %v", text, all)
		}
	})
}

func TestWarningsOfTheHelper(t *testing.T) {
	f := newFake(t, down)
	f.write("drbdadm", "#!/bin/sh\n[ $1 != dump ] || echo 'fence-peer /bin/sh;'")
	for _, file := range []string{helperParameter, selinuxEnforces, handlerRan} {
		if err := os.MkdirAll(filepath.Dir(f.dir+file), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, helper := range []string{"/gone", "/bin/true", "disabled", f.dir} {
		f.write(helperParameter, helper+"\n")
		f.warns(together, "cannot run DRBD's fence-peer handler")
	}
	f.write(helperParameter, f.dir+"/drbdadm\n")
	f.write(selinuxEnforces, "0")
	f.agent.cfg.RecordHandler() // that proves nothing about the policy
	f.warns(together, "")
	f.write(selinuxEnforces, "1")
	f.warns(together, "SELinux is enforcing")
	f.agent.cfg.RecordHandler()
	f.warns(together, "")
}
