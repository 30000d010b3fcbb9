package systemd

import (
	"sync/atomic"
	"testing"

	"systole/integration/lab/ipmisim"
	"systole/integration/namespaces/netlab"
)

const bmcPassword = ipmisim.Password

// bmc is the simulated BMC of a machine.
type bmc struct {
	cuts atomic.Int32 // how often it has cut the power
}

// startBMC gives a machine a BMC at an address of the lab's bridge, until the test ends.
func startBMC(t *testing.T, m *machine, address string) *bmc {
	t.Helper()
	b := &bmc{}
	isOn := func() bool {
		on, _ := m.state()
		return on
	}
	off := func() {
		b.cuts.Add(1)
		m.switchOff()
	}
	ipmisim.Start(t, ipmisim.Chassis{IsOn: isOn, Off: off, On: m.switchOn}, netlab.Bridge, address)
	return b
}
