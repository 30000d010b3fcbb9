package options

import (
	"testing"
	"time"

	"systole/crm/config/cib"
)

var noon = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

func configuration(t testing.TB, crmConfig string) *cib.Element {
	t.Helper()
	e, err := cib.Parse([]byte("<configuration><crm_config>" + crmConfig + "</crm_config></configuration>"))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func set(attrs, pairs string) string {
	return "<cluster_property_set " + attrs + ">" + pairs + "</cluster_property_set>"
}

func pair(name, value string) string {
	return `<nvpair id="` + name + `" name="` + name + `" value="` + value + `"/>`
}

// Every row is fencing, which must never be read two ways.
func TestWhichValueCounts(t *testing.T) {
	const off, on = `<nvpair id="off" name="stonith-enabled" value="false"/>`, `<nvpair id="on" name="stonith-enabled" value="true"/>`
	const morning = `<rule id="r" score="0"><date_expression id="d" operation="lt" end="2026-06-01 10:00:00Z"/></rule>`
	for name, c := range map[string]struct {
		config string
		want   bool
	}{
		"nothing":                    {"", true},
		"no value":                   {set(`id="a"`, pair("stonith-enabled", "")), true},
		"no word for it":             {set(`id="a"`, pair("stonith-enabled", "maybe")), true},
		"the default, by that word":  {set(`id="a"`, pair("stonith-enabled", "#default")), true},
		"False":                      {set(`id="a"`, pair("stonith-enabled", "False")), false},
		"N":                          {set(`id="a"`, pair("stonith-enabled", "N")), false},
		"Y":                          {set(`id="a"`, pair("stonith-enabled", "Y")), true},
		"the present name":           {set(`id="a"`, pair("fencing-enabled", "off")), false},
		"the present before the old": {set(`id="a"`, on+pair("fencing-enabled", "off")), false},
		"twice in one set":           {set(`id="a"`, off+on), false},
		"the later set":              {set(`id="a"`, on) + set(`id="b"`, off), false},
		"the higher score":           {set(`id="a" score="2"`, off) + set(`id="b" score="1"`, on), false},
		"the bootstrap options":      {set(`id="cib-bootstrap-options"`, off) + set(`id="b" score="INFINITY"`, on), false},
		"a rule that holds no more":  {set(`id="cib-bootstrap-options"`, morning+off), true},
		"a set that is elsewhere":    {set(`id="a"`, off) + set(`id="b" score="1"`, on) + `<cluster_property_set id-ref="a"/>`, true},
		"a value that is elsewhere":  {set(`id="a" score="1"`, `<nvpair id-ref="x" name="stonith-enabled"/>`) + set(`id="b"`, `<nvpair id="x" name="mine" value="no"/>`), false},
		"the first schemas":          {set(`id="a"`, "<attributes>"+off+"</attributes>"), false},
	} {
		if got := Read(configuration(t, c.config), noon).Fencing(); got != c.want {
			t.Errorf("%s: fencing is %t in %s", name, got, c.config)
		}
	}
}

// Whoever keeps the answer learns how long it is good for.
func TestUntil(t *testing.T) {
	conf := configuration(t, set(`id="a"`, `<rule id="r" score="0"><date_expression id="d" operation="gt" start="2026-06-01 13:00:00Z"/></rule>`+pair("maintenance-mode", "true")))
	o := Read(conf, noon)
	if o.Maintenance() || o.Until.IsZero() || o.Until.After(noon.Add(time.Hour+time.Second)) {
		t.Errorf("maintenance %t until %v", o.Maintenance(), o.Until)
	}
	if !Read(conf, noon.Add(time.Hour+time.Second)).Maintenance() {
		t.Error("no maintenance after its beginning")
	}
}

func TestValues(t *testing.T) {
	o := Read(configuration(t, set(`id="a"`, pair("no-quorum-policy", "Fence")+pair("stonith-timeout", "2min")+
		pair("dc-deadtime", "soon")+pair("cluster-recheck-interval", "0")+pair("mine", "x"))), noon)
	if p := o.NoQuorumPolicy(); p != "suicide" {
		t.Errorf("no-quorum-policy %s", p)
	}
	for name, want := range map[string]time.Duration{"fencing-timeout": 2 * time.Minute, "stonith-timeout": 2 * time.Minute,
		"dc-deadtime": 20 * time.Second, "cluster-recheck-interval": 15 * time.Minute, "mine": 0} {
		if got := o.Span(name); got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
	if v, ok := o.Lookup("mine"); v != "x" || !ok || o.All()["fencing-timeout"] != "2min" {
		t.Errorf("mine is %q, %t; all are %v", v, ok, o.All())
	}
	if none := (Options{}); !none.Fencing() || none.NoQuorumPolicy() != "stop" || none.Text("stonith-action") != "reboot" {
		t.Error("without any option the defaults hold")
	}
}

// Nothing in a document makes two readings differ, or one fail.
func FuzzRead(f *testing.F) {
	f.Add(set(`id="a" score="1"`, pair("stonith-enabled", "Y")) + set(`id-ref="a"`, "") + set(`id="b"`, `<nvpair id-ref="stonith-enabled"/>`))
	f.Add(set(`id="cib-bootstrap-options"`, `<rule id="r"><date_expression id="d" operation="in_range" start="2026" end="x"/></rule>`+pair("stonith_enabled", "0")))
	f.Fuzz(func(t *testing.T, crmConfig string) {
		conf, err := cib.Parse([]byte("<configuration><crm_config>" + crmConfig + "</crm_config></configuration>"))
		if err != nil {
			t.Skip()
		}
		a, b := Read(conf, noon), Read(conf, noon)
		if a.Fencing() != b.Fencing() || a.NoQuorumPolicy() != b.NoQuorumPolicy() || len(a.All()) != len(b.All()) {
			t.Errorf("%v and %v", a, b)
		}
	})
}

func TestUnfencedTakeover(t *testing.T) {
	for text, want := range map[string]UnfencedTakeover{"timeout": TakeoverOnTimeout, "confirm": TakeoverOnConfirmation, "Confirm": TakeoverOnConfirmation} {
		o := Options{values: map[string]string{"unfenced-takeover": text}}
		if got := o.UnfencedTakeover(); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
	if got := (Options{}).UnfencedTakeover(); got != TakeoverUnchosen {
		t.Errorf("without the property: got %v", got)
	}
}
