package fence

import (
	"context"
	"strings"
	"testing"
	"time"
)

// pythonWarning is what Debian 12's fence_ipmilan prints first, whatever it is asked.
const pythonWarning = "/usr/sbin/fence_ipmilan:5: DeprecationWarning: 'pipes' is deprecated\n  from pipes import quote\n"

// failing is the body of an agent that prints an error output and fails.
func failing(stderr string) string { return "cat >&2 <<'END'\n" + stderr + "\nEND\nexit 1" }

func TestReasonIsTheInformativeLine(t *testing.T) {
	for stderr, want := range map[string]string{
		pythonWarning + "2026-12-28 23:31:09,366 ERROR: Ipmitool not found or not accessible\n\n" +
			"2026-12-28 23:31:09,367 ERROR: Please use '-h' for usage\n": "Ipmitool not found or not accessible",
		"ERROR:root:Failed: no address\n\nERROR:root:Please use '-h' for usage\n":       "Failed: no address",
		"ERROR: Connection timed out\nERROR: \nlogging out":                             "Connection timed out",
		"ERROR: \nno such outlet":                                                       "no such outlet",
		"no such outlet\nTry 'fence_test --help' for more information.":                 "no such outlet",
		"no such outlet\nUsage:\n\tfence_test [options]\nOptions:\n  -h  help":          "no such outlet",
		"usage: fence_test [-h]\nfence_test: error: no address":                         "fence_test: error: no address",
		"Traceback (most recent call last):\n  File \"x\"\nImportError: no module suds": "ImportError: no module suds",
		"no such outlet\nWARNING:root:Parse error: Ignoring unknown option":             "no such outlet",
		pythonWarning:                      "it printed no error message",
		"ERROR: Please use '-h' for usage": "it printed no error message",
	} {
		a, _ := device(t, true, failing(stderr))
		if got := a.Use(t.Context(), Call{Action: "off", Target: "n1"}).Reason; got != "fence_test off: exit 1: "+want {
			t.Errorf("%q: got %q, want %q", stderr, got, want)
		}
	}
}

// A BMC that is given a wrong password keeps silent, or its agent blames the plug.
func TestAdviceNamesTheLogin(t *testing.T) {
	const advice = "; check that the device has power and can be reached, and check its login settings (username, password)"
	login := map[string]string{"ip": "192.0.2.1", "username": "admin", "password": "swordfish"}
	for _, c := range []struct {
		body, action string
		params       map[string]string
		end          string
	}{
		{failing("ERROR: Failed: no plug status"), "monitor", login, "Failed: no plug status" + advice},
		{"sleep 60", "off", login, advice},
		{"sleep 60", "off", nil, "can be reached"},
		{failing("ERROR: no ipmitool\nERROR: Please use '-h' for usage"), "monitor", login, "no ipmitool"},
		{failing("ERROR: no such disk"), "monitor", nil, "no such disk"},
		{failing("ERROR: still on"), "off", login, "still on"},
	} {
		a, _ := device(t, true, c.body)
		if _, err := a.MetaData(t.Context()); err != nil {
			t.Fatal(err)
		}
		limit := time.Minute
		if c.body == "sleep 60" {
			limit = 300 * time.Millisecond
		}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		got := a.Use(ctx, Call{Action: c.action, Params: c.params}).Reason
		cancel()
		if !strings.HasSuffix(got, c.end) {
			t.Errorf("%s with %q: got %q, want it to end in %q", c.action, c.body, got, c.end)
		}
	}
}
