package effective_test

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
)

func TestMillis(t *testing.T) {
	for text, want := range map[string]int64{
		"10": 10_000, "10s": 10_000, "10 s": 10_000, "500ms": 500, "2min": 120_000, "2m": 120_000, "1h": 3_600_000, "PT1M": 60_000, "P10S": 10_000, "0": 0, "soon": -1, "": -1,
	} {
		got, ok := effective.Millis(text)
		if !ok {
			got = -1
		}
		if got != want {
			t.Errorf("%q is %d ms, want %d", text, got, want)
		}
	}
}

func TestParseRole(t *testing.T) {
	for text, want := range map[string]effective.Role{
		"Started": effective.RoleStarted, "master": effective.RolePromoted, "SLAVE": effective.RoleUnpromoted, "promoted": effective.RolePromoted, "": effective.RoleUnknown, "on": effective.RoleUnknown,
	} {
		if got := effective.ParseRole(text); got != want {
			t.Errorf("%q is %v, want %v", text, got, want)
		}
	}
}

func TestStartOfADevice(t *testing.T) {
	d := clitext.NewDraft(nil)
	if err := d.Load("primitive d stonith:fence_x params pcmk_monitor_timeout=7s", clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	v := effective.Read(cib.New("cib").Append(d.Configuration()), time.Time{})
	if got := v.Op(v.Resources()[0].Resource, "start", 0, false).Timeout(); got != 7*time.Second {
		t.Errorf("the start has %v, want the 7s of pcmk_monitor_timeout", got)
	}
}
