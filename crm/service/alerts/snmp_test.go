package alerts

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/gosnmp/gosnmp"

	"systole/crm/service/alerts/alerttest"
	"systole/integration/loopback"
)

// freePort is one of loopback that nobody has.
func freePort(t *testing.T) string {
	t.Helper()
	return loopback.Reserve(t).String()
}

func TestSNMP(t *testing.T) {
	addr := freePort(t)
	got := alerttest.Notifications(t, addr)
	c := Call{Target: Target{Path: "snmp", ID: "s", Recipient: addr, Params: map[string]string{"community": "hush"}}, Event: rude, Cluster: "c1"}
	c.Desc = strings.Repeat("ü", 200)
	for inform, kind := range map[string]gosnmp.PDUType{"no": gosnmp.SNMPv2Trap, "yes": gosnmp.InformRequest} {
		c.Params["inform"] = inform
		if err := (Deliverer{}).Deliver(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		var n alerttest.Notification
		select {
		case n = <-got:
		case <-time.After(10 * time.Second):
			t.Fatal("nothing came")
		}
		if n.Kind != kind || n.Community != "hush" {
			t.Errorf("inform=%s: %v for %q", inform, n.Kind, n.Community)
		}
		const own = "." + defaultOID
		for oid, want := range map[string]string{
			"." + snmpTrapOID: own + ".0.1", own + ".2.0": "yes", own + ".3.0": "c1", own + ".4.0": "resource", own + ".5.0": "b",
			own + ".6.0": strings.Repeat("ü", 127), own + ".7.0": "web", own + ".8.0": "start", own + ".9.0": "1",
		} {
			if n.Values[oid] != want {
				t.Errorf("%s is %q, want %q", oid, n.Values[oid], want)
			}
		}
		if text := n.Values[own+".1.0"]; !strings.HasPrefix(text, "start of web on b: üü") || len(n.Values) != 10 {
			t.Errorf("%d values, the first %q", len(n.Values), text)
		}
	}
}

// TestSNMPUnanswered has a receiver that takes an inform and says nothing.
func TestSNMPUnanswered(t *testing.T) {
	mute, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	c := Call{Target: Target{Path: "snmp", ID: "s", Recipient: mute.LocalAddr().String(), Params: map[string]string{"community": "hush", "inform": "yes"}}, Event: lost}
	if err := (Deliverer{}).Deliver(ctx, c); err == nil || !strings.Contains(err.Error(), "no answer from 127.0.0.1:") || strings.Contains(err.Error(), "hush") {
		t.Errorf("got %v", err)
	}
}

// FuzzOID wants every object identifier that is taken to be one that can be sent.
func FuzzOID(f *testing.F) {
	for _, s := range []string{defaultOID, ".1.3", "2.39.4294967295", "1.40.1", "1..3", "1.3.+6", "."} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, given string) {
		oid, err := baseOID(Target{Params: map[string]string{"oid": given}})
		if err != nil {
			return
		}
		s := gosnmp.GoSNMP{Version: gosnmp.Version2c}
		if _, err := s.SnmpEncodePacket(gosnmp.SNMPv2Trap, notification(Call{Event: lost}, oid, 0), 0, 0); err != nil {
			t.Errorf("%q is taken and cannot be sent: %v", given, err)
		}
	})
}
