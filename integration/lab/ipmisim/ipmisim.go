// Package ipmisim wires OpenIPMI's simulator of a BMC to the power of a test's machine.
package ipmisim

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Password is that of the user "cluster", whom docs/start.md names.
const Password = "open-sesame"

// Chassis is the power of a machine.
type Chassis struct {
	IsOn func() bool
	Off  func()
	On   func() error
}

// bmcConf is an ipmi_lan(5). It needs the address, the program that switches the power, and the password.
const bmcConf = `name "bmc"
set_working_mc 0x20
startlan 1
  addr %s 623
  priv_limit admin
  allowed_auths_admin md5
  guid a123456789abcdefa123456789abcdef
endlan
chassis_control "%s"
user 2 true "cluster" "%s" admin 10 md5
`

// bmcCommands are an ipmi_sim_cmd(5): one controller, which is a chassis device.
const bmcCommands = "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02\nmc_enable 0x20\n"

// Start adds an address to a network interface, and runs a BMC there until the test ends.
func Start(t *testing.T, c Chassis, link, address string) {
	t.Helper()
	if err := exec.Command("ip", "link", "set", "lo", "up").Run(); err != nil { // it is down in a new network namespace
		t.Fatalf("the BMC at %s needs the loopback interface: %v", address, err)
	}
	wire := httptest.NewServer(c)
	t.Cleanup(wire.Close)
	dir := t.TempDir()
	conf, commands, chassis := filepath.Join(dir, "lan.conf"), filepath.Join(dir, "commands"), filepath.Join(dir, "chassis")
	sim := exec.Command("ipmi_sim", "-n", "-c", conf, "-f", commands, "-s", dir)
	if err := errors.Join(
		os.WriteFile(conf, fmt.Appendf(nil, bmcConf, address, chassis, Password), 0o600),
		os.WriteFile(commands, []byte(bmcCommands), 0o600),
		os.WriteFile(chassis, fmt.Appendf(nil, "#!/bin/sh\nexec curl -sf --noproxy '*' %s/$1/$2/$3\n", wire.URL), 0o700),
		exec.Command("ip", "address", "add", address+"/32", "dev", link).Run(),
		sim.Start(),
	); err != nil {
		t.Fatalf("the BMC at %s: %v", address, err)
	}
	t.Cleanup(func() {
		sim.Process.Kill()
		sim.Wait()
	})
}

// ServeHTTP carries out what the simulator asks of the chassis.
func (c Chassis) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/get/power/":
		if c.IsOn() {
			fmt.Fprintln(w, "power:1")
		} else {
			fmt.Fprintln(w, "power:0")
		}
	case "/set/power/0":
		c.Off()
	case "/set/power/1":
		if err := c.On(); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	default:
		http.NotFound(w, r)
	}
}
