package vip

import (
	"strings"
	"testing"

	"systole/resources"
)

func TestTellProvider(t *testing.T) {
	const inEnvironment = `/bin/sh -c 'test "$SYSTOLE_ADDRESS $SYSTOLE_NODE $SYSTOLE_SECRET" = ` +
		`"192.0.2.10 a $0$1"' hun ter2`
	for _, c := range []struct{ command, timeout, reason, output string }{
		{inEnvironment, "20s", "", ""},
		{"/bin/sh -c 'echo busy >&2; exit 22'", "20s", "/bin/sh exited with status 22", "busy\n"},
		{"/bin/sh -c 'echo busy; exit 1'", "20s", "/bin/sh exited with status 1", "busy\n"},
		{"/bin/sh -c 'kill -9 $$'", "20s", "/bin/sh was ended by signal 9", ""},
		{"/bin/sleep 600", "50ms", "/bin/sleep did not finish within 50ms (set by claim_timeout)", ""},
		{"/nowhere/claim", "20s", "no such file", ""},
		{"claim", "20s", "absolute path", ""},
		{"/bin/true", "0", "longer than 0", ""},
	} {
		op := resources.Op{Resource: "vip", Node: "a", Params: map[string]string{
			"ip": "192.0.2.10", ClaimParam: c.command, ClaimSecretParam: "hunter2", claimTimeout: c.timeout,
		}}
		res := TellProvider(t.Context(), op)
		if res.Failed(op) != (c.reason != "") || !strings.Contains(res.Reason, c.reason) || res.Output != c.output {
			t.Errorf("%s: %+v, want the reason %q and the output %q", c.command, res, c.reason, c.output)
		}
	}
}

func TestStandbyWithoutTheClaimCommandIsNotReady(t *testing.T) {
	for command, want := range map[string]resources.Code{"/bin/true": resources.OK, "/nowhere": resources.ErrGeneric} {
		op := resources.Op{Action: resources.ActionValidateAll, CheckLevel: resources.HostLevel,
			Params: map[string]string{"ip": "192.0.2.10", "nic": "lo", ClaimParam: command}}
		if res := New(Config{}).Execute(t.Context(), op); res.Code != want {
			t.Errorf("%s: %+v, want code %d", command, res, want)
		}
	}
}
