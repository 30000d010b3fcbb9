package division

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/config/effective"
	"systole/crm/consensus/lease"
)

func TestRideOut(t *testing.T) {
	const (
		site     = "node a\nnode b\nprimitive vip ocf:systole:IPaddr2\nprimitive web systemd:nginx\n"
		db       = "primitive db ocf:systole:mysql\n"
		unfenced = "property stonith-enabled=false\n"
		span     = 6 * time.Second
	)
	for _, c := range []struct {
		text   string
		layout Layout
		span   time.Duration
		quick  lease.Primitives
	}{
		{unfenced, Majority, 0, ""},
		{unfenced + db, Majority, span, "vip web"},
		{db + "property ride-out=0", Majority, 0, ""},
		{db + "property ride-out=20s", Majority, 20 * time.Second, ""},
		{db + "rsc_defaults requires=quorum", Majority, span, "vip web"},
		{unfenced + db + "group g vip db", Majority, span, "web"},
		{unfenced + db + "group g db vip", Majority, span, "web"},
		{unfenced + db + "order o db vip", Majority, span, "vip web"},
		{unfenced + db + "order o vip db\ncolocation c inf: web vip", Majority, span, ""},
		{unfenced + db + "clone dbs db meta promotable=true\ncolocation c inf: vip dbs:Promoted", Majority, span, "web"},
		{unfenced + db + "clone webs web\ncolocation c inf: vip webs", Majority, span, "vip"},
		{unfenced + db + "group g web meta is-managed=false", Majority, span, "vip"},
		{unfenced + db, Pair, span, ""},
		{db + "property two-node-takeover=everything", Pair, span, "vip web"},
	} {
		d := clitext.NewDraft(cib.New("configuration"))
		if err := d.Load(site+c.text, clitext.LoadUpdate); err != nil {
			t.Fatal(err)
		}
		v := effective.Read(cib.New("cib").Append(d.Configuration()), time.Unix(0, 0))
		if got := RideOut(v, c.layout); got != (lease.RideOutSpec{Span: c.span, Quick: c.quick}) {
			t.Errorf("%s:\n%+v, want %v and %q", c.text, got, c.span, c.quick)
		}
	}
}
