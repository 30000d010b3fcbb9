package forecast

import "testing"

func TestUntestedFenceDevice(t *testing.T) {
	tested, untested := Way{Devices: []Device{{ID: "ipmi"}}}, Way{Devices: []Device{{ID: "pdu", Untested: true}}}
	for _, row := range []struct {
		ways []Way
		want Verdict
	}{{nil, Ready}, {[]Way{tested}, Ready}, {[]Way{untested}, Untested}, {[]Way{untested, tested}, Ready}} {
		f := Forecast{Services: []Service{{Verdict: Ready, Fencing: row.ways}}}
		if got := f.Given(nil).Services[0].Verdict; got != row.want {
			t.Errorf("%+v: got %s, want %s", row.ways, got, row.want)
		}
	}
}
