package fencing

import "testing"

func TestSwitchedAttributeFollowsTheSettings(t *testing.T) {
	valueWith := func(name, value string) string {
		d := Device{ID: "bmc", Params: map[string]string{"ip": "192.0.2.1", "username": "admin", "password": "one"}}
		d.Params[name] = value
		_, hash := d.SwitchedAttribute()
		return hash
	}
	for name, matters := range map[string]bool{"ip": true, "username": true, "password": false, "pcmk_delay_base": false, "power_timeout": false} {
		if got := valueWith(name, "5") != valueWith("ip", "192.0.2.1"); got != matters {
			t.Errorf("a new %s makes the device untested: %v", name, got)
		}
	}
}
