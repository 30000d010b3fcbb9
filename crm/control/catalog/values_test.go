package catalog

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
)

func TestSiteOf(t *testing.T) {
	sites := []Site{Lamp, {VIPTemplate, ""}, {VIPTemplate, "a-b"}, {ServiceTemplate, "vip"}, {LVSTemplate, "w"}}
	for _, site := range sites {
		if got, isKey := SiteOf(site.Key()); got != site || !isKey {
			t.Errorf("%s: got %+v", site.Key(), got)
		}
	}
	for _, key := range []string{"", "vip-", "vips", "rendered"} {
		if got, isKey := SiteOf(key); isKey {
			t.Errorf("%q: got %+v", key, got)
		}
	}
}

func TestValuesAreStoredAndForgotten(t *testing.T) {
	before := cluster(t, "property stonith-enabled=false").Source.Child("configuration")
	unnamed, named := Site{VIPTemplate, ""}, Site{VIPTemplate, "b"}
	want := map[Site]Stored{
		unnamed: {Values: map[string]string{"address": "192.0.2.10", "check": `/up regex='a "b"'`}},
		named:   {Values: map[string]string{"address": "192.0.2.20"}, IsRebuilding: true},
		Lamp:    {Values: map[string]string{}},
	}
	configuration := unnamed.Store(before, Stored{Values: map[string]string{"port": "81"}, IsRebuilding: true})
	for site, stored := range want {
		configuration = site.Store(configuration, stored)
	}
	text, err := clitext.NewDraft(configuration).Show(nil, nil, clitext.ShowOptions{})
	reloaded := clitext.NewDraft(cib.Empty().Configuration())
	if err == nil {
		err = reloaded.Load(text, clitext.LoadReplace)
	}
	for _, e := range []*cib.Element{configuration, reloaded.Configuration()} {
		if got := StoredSites(e); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v, from:\n%s", got, err, text)
		}
	}
	for site := range want {
		configuration = site.Forget(configuration)
	}
	if configuration.String() != before.String() {
		t.Errorf("something is left:\n%s", configuration)
	}
}

func TestWithoutValues(t *testing.T) {
	const site = "primitive w-vip ocf:systole:IPaddr2 params ip=192.0.2.10\n" +
		"primitive w-lvs ocf:systole:ipvs\nclone w-directors w-lvs\ncolocation w-site-with-director inf: w-vip w-directors\n"
	for values, want := range map[string][]Site{
		"": {{LVSTemplate, "w"}},
		"property systole-template-lvs-pair-w: lvs-pair-w.restored=true": {{LVSTemplate, "w"}},
		"property systole-template-lvs-pair-w: lvs-pair-w.port=80":       nil,
	} {
		if got := WithoutValues(cluster(t, site+values).Source, time.Time{}); !slices.Equal(got, want) {
			t.Errorf("with %q: got %v", values, got)
		}
	}
}

func TestWithoutAttributes(t *testing.T) {
	s := cluster(t, "node 1: a attributes lamp-pair=prepared lamp-web=prepared rack=7 service-pg=origin\n"+
		"primitive d ocf:systole:Dummy params lamp-pair=kept")
	got := WithoutAttributes(s.Source.Child("configuration"), Lamp.Attributes()).String()
	if strings.Contains(got, "prepared") || !strings.Contains(got, "rack") ||
		!strings.Contains(got, "origin") || !strings.Contains(got, "kept") {
		t.Error(got)
	}
}
