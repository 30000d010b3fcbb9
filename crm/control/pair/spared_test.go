package pair

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/lease"
)

func TestTakerLeaves(t *testing.T) {
	c, err := cib.ParseCIB([]byte(`<cib validate-with="pacemaker-3.7" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>
		<nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes><resources>
		<primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2"/>
		<primitive id="app" class="systemd" type="app"/>
		<group id="g"><primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem"/>
		<primitive id="db" class="systemd" type="mariadb"><meta_attributes id="m"><nvpair id="m1" name="is-managed" value="false"/></meta_attributes></primitive>
		</group></resources><constraints/></configuration><status/></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	for taker, want := range map[Taker]lease.Spared{
		{Name: "b", Reach: Addresses}:  {Resources: "app fs db", Data: true},
		{Name: "b", Reach: Everything}: {Resources: "fs db"},
	} {
		got := taker.Spared(effective.Read(c.Root(), time.Unix(0, 0)))
		if got != want {
			t.Errorf("%+v leaves %+v, want %+v", taker, got, want)
		}
	}
}
