package verify

import (
	"context"
	"strings"
	"testing"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/resources"
)

func slowAgent(context.Context, resources.AgentID) (*resources.Metadata, error) {
	return &resources.Metadata{Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "60s"}, {Name: "stop", Timeout: "2m"}, {Name: "reload", Timeout: "40s"}, {Name: "notify", Timeout: "90"},
		{Name: "monitor", Timeout: "45s", Depth: "20"}, {Name: "monitor", Timeout: "50s", Role: "Master"}, {Name: "monitor", Timeout: "30s", Depth: "0"},
		{Name: "promote", Timeout: "70s"}, {Name: "demote", Timeout: "20s"}, {Name: "migrate_to", Timeout: "80s"}, {Name: "migrate_from", Timeout: "21s"},
		{Name: "off", Timeout: "100s"},
	}}, nil
}

// Each case says what the warning recommends; "" means that there is no warning.
func TestTimeouts(t *testing.T) {
	const (
		ops  = " op start timeout=60s op stop timeout=120s op monitor interval=10s timeout=30s"
		x    = "primitive x ocf:site:slow"
		both = "op start timeout=60s op stop timeout=2m"
	)
	for text, want := range map[string]string{
		x:                              both + " op monitor interval=0 timeout=30s",
		x + " op monitor interval=10s": both + " op monitor interval=10s timeout=30s",
		x + ops:                        "",
		"primitive x systemd:slow op start timeout=59s op monitor interval=1m timeout=1m": both,

		x + "\nop_defaults timeout=2min":                                                            "",
		x + "\nop_defaults timeout=60s":                                                             "op stop timeout=2m",
		x + " op start timeout=10s\nop_defaults timeout=2min":                                       "op start timeout=60s",
		"rsc_template t ocf:site:slow" + ops + "\nprimitive x @t":                                   "",
		"rsc_template t ocf:site:slow" + ops + "\nprimitive x @t op stop timeout=1":                 "op stop timeout=2m",
		"primitive y ocf:site:slow operations $id=ops" + ops + "\n" + x + " operations $id-ref=ops": "",

		x + ops + " op monitor interval=1h timeout=30s OCF_CHECK_LEVEL=10": "",
		x + ops + " op monitor interval=1h timeout=30s OCF_CHECK_LEVEL=30": "op monitor interval=1h timeout=45s",
		x + ops + " op monitor interval=1h enabled=false":                  "",
		x + ops + " op reload timeout=5s":                                  "op reload timeout=40s",
		x + ops + " meta allow-migrate=true":                               "op migrate_to timeout=80s op migrate_from timeout=21s",

		x + ops + "\nclone c x meta clone-max=3":                                  "",
		x + ops + "\ngroup g x\nclone c g meta clone-max=3 notify=true":           "op notify timeout=90",
		x + ops + " op monitor interval=9s timeout=30s role=Promoted\nms c x":     "op promote timeout=70s op monitor interval=9s role=Promoted timeout=50s",
		"primitive x stonith:fence_slow" + ops:                                    "params pcmk_off_timeout=100s",
		"primitive x stonith:fence_slow params pcmk_off_timeout=100" + ops:        "",
		"primitive x stonith:fence_slow" + ops + "\nproperty stonith-timeout=120": "",
	} {
		d := clitext.NewDraft(nil)
		if err := d.Load(text+"\n", clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, f := range Timeouts(t.Context(), cib.Empty().Root().WithChildren(d.Configuration()), slowAgent) {
			_, write, _ := strings.Cut(f.Msg, "use these settings: ")
			if got = append(got, write); f.Severity != cib.Warning || f.Object != "x" {
				t.Errorf("%s: %v", text, f)
			}
		}
		if strings.Join(got, "\n") != want {
			t.Errorf("%s\ngot  %q\nwant %q", text, got, want)
		}
	}
}
