package console

import (
	"strings"
	"testing"

	"systole/crm/control/catalog/farmtest"
	"systole/crm/planning/status"
	"systole/crm/service/lvs"
	"systole/crm/view/display"
)

func TestHealthyFarmShowsNothingStopped(t *testing.T) {
	for _, roles := range []farmtest.Roles{{Webs: "a b c", PHPs: "a b c"}, {Webs: "b", PHPs: "c"}, {Webs: "b"}} {
		doc := farmtest.Settled(t, roles)
		p := overviewOf(snapshot{cib: doc, health: judged(nil)}, at)
		if p.Headline != "No problems; all services run, with the database on b" || !strings.HasPrefix(p.Farm, "Visitors: ") {
			t.Errorf("%+v: %q, %q", roles, p.Headline, p.Farm)
		}
		for _, row := range p.Rows {
			if row.Level != Fine {
				t.Errorf("%+v: %s is %s", roles, row.ID, row.State)
			}
		}
		for _, detail := range []bool{false, true} {
			v := display.View{Status: status.Unpack(doc.Root(), at)}
			v.Options = display.Options{Show: display.DefaultText, Inactive: true, Detail: detail}
			if text := statusText(&v); !strings.Contains(text, "Stopped") {
				t.Errorf("%+v: crm_mon has changed:\n%s", roles, text)
			}
			v.Farm = lvs.FarmText(v.Status)
			if text := statusText(&v); strings.Contains(text, "Stopped") || !strings.Contains(text, p.Farm) {
				t.Errorf("%+v:\n%s", roles, text)
			}
		}
	}
}

func TestFarmShowsWhatReallyIsStopped(t *testing.T) {
	doc := farmtest.Settled(t, farmtest.Roles{Webs: "a b c", OnC: "standby=on"})
	v := display.View{Status: status.Unpack(doc.Root(), at), Farm: "Visitors: a b"}
	v.Options = display.Options{Show: display.DefaultText, Inactive: true}
	if text := statusText(&v); strings.Count(text, "Stopped: [ c ]") != 5 {
		t.Error(text)
	}
}

func statusText(v *display.View) string {
	var b strings.Builder
	_ = v.Text(&b) // a Builder takes everything
	return b.String()
}
