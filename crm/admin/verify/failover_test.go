package verify

import (
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

// firstFinding is "" if nothing is found about failover or rules.
func firstFinding(t *testing.T, text string) string {
	t.Helper()
	d := clitext.NewDraft(nil)
	const base = "node a\nnode b\nproperty stonith-enabled=false\nprimitive vip IPaddr2 utilization cpu=lots\n"
	if err := d.Load(base+text, clitext.LoadUpdate); err != nil {
		t.Fatal(err)
	}
	root := cib.Empty().Root()
	first := Check(t.Context(), root.WithChildren(d.Configuration(), root.Child("status")), nil)[0]
	if first.Rank == Ordinary {
		return ""
	}
	return first.String()
}

func TestFailoverComesFirst(t *testing.T) {
	const addresses = "property two-node-takeover=addresses\nprimitive app systemd:varnish\n"
	for text, want := range map[string]string{
		"node c":                                   "",
		"node c\nproperty maintenance-mode=true":   "",
		"node c\nproperty no-quorum-policy=ignore": "vip would not fail over: no-quorum-policy=ignore",
		"node c\nproperty no-quorum-policy=demote": "no-quorum-policy=stop",
		"property stonith-enabled=true\nprimitive s stonith:fence_x params pcmk_host_list=a": "no fence device can switch off b",
		addresses + "group site app vip":        "site: app, vip would fail over only after",
		addresses + "group site vip app":        "site: app would fail over only after",
		addresses + "colocation c inf: vip app": "vip: vip would fail over only after",
		"property two-node-takeover=addresses\nprimitive app ocf:x:y\nclone apps app meta promotable=true\ncolocation c inf: vip apps:Promoted": "does not move app",
	} {
		if got := firstFinding(t, text); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestRulesThatCannotWork(t *testing.T) {
	for rule, want := range map[string]string{
		"date spec weekdays=1-5 hours=8-24":             "",
		"date spec months=2 monthdays=29 weekdays=1":    "",
		"date spec hours=22-23 or date spec hours=0-6":  "",
		"date in start=2999-01-03 days=3":               "",
		"#uname eq A and #uname ne b":                   "",
		"not_defined pingd or pingd lte 0":              "",
		"date spec weekdays=mon-fri":                    "Monday is 1",
		"date spec hours=8:00-17:00":                    "cannot be read",
		"date spec hours=22-6":                          "two ranges",
		"date gt 31.12.2025":                            "cannot be read",
		"date spec weekdays=0":                          "from 1 to 7",
		"date spec hours=1 or date spec hours=24":       "from 0 to 23",
		"date spec months=2 monthdays=30":               "no day",
		"date spec hours=22-23 and date spec hours=0-6": "exclude each other",
		"date spec days=3":                              "days=3 is ignored",
		"date in start=2999-01-03 monthdays=3":          "monthdays=3 is ignored",
		"date in start=2999-02-01 end=2999-01-01":       "ends before it begins",
		"date gt 2999-02-01 and date lt 2999-01-01":     "ends before it begins",
		"date lt 2001-01-01":                            "",
		"#uname eq a and #uname eq b":                   "exclude each other",
		"not_defined pingd and pingd lte 0":             "exclude each other",
		"#uname eq d":                                   "no node d",
	} {
		got := firstFinding(t, "node c\nlocation pause vip rule -inf: "+rule)
		if !strings.Contains(got, want) || strings.HasPrefix(got, "warning: pause: ") == (want == "") {
			t.Errorf("%q: got %q, want %q", rule, got, want)
		}
	}
}
