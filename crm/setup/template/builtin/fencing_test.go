package builtin

import (
	"fmt"
	"strings"
	"testing"

	"systole/crm/setup/template/form"
)

func TestAfterCrash(t *testing.T) {
	for answers, want := range map[string]string{
		"":                                          "accept-unfenced-data=" + today + ` \ stonith-enabled=false`,
		"fencing=none":                              "accept-unfenced-data=" + today + ` \ stonith-enabled=false`,
		"after-crash=takeover":                      "two-node-takeover=everything takeover-deadline=30s",
		"takeover-deadline=2m":                      "If a machine is silent for 120s",
		"takeover-deadline=20":                      "takeover-deadline=20s",
		"takeover-deadline=2min":                    "takeover-deadline=120s",
		"takeover-deadline=3s":                      "at least 10s",
		"fencing=proxmox":                           "stonith-enabled=true",
		"fencing=witness":                           "needs a third voter",
		"after-crash=fence":                         "fencing is missing",
		"after-crash=fence fencing=none":            "needs a way to fence",
		"after-crash=takeover fencing=vmware":       "contradicts fencing=vmware",
		"after-crash=wait takeover-deadline=1m":     "only used with after-crash=takeover",
		"fencing=vmware fence-options=a.password=x": "a password cannot be given here",
	} {
		c := debianPair()
		site, _, err := planned(c, usualLamp+" "+answers)
		got := fmt.Sprint(err)
		if err == nil {
			got = strings.Join(strings.Fields(site.Script()+site.FailoverSummary(*c)), " ")
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: want %q in %s", answers, want, got)
		}
	}
}

func TestChoiceLeadsToItsOwnQuestion(t *testing.T) {
	tmpl := find(lampPair)
	for choice, want := range map[string]string{"": "after-crash", "fence": "fencing", "takeover": "takeover-deadline"} {
		last := ""
		_, err := tmpl.Choose(map[string]string{}, *debianPair(), func(v form.Variable, _ string, wrong error) (string, error) {
			last = v.Name
			return map[string]string{"address": "192.0.2.10", "after-crash": choice, "fencing": "libvirt"}[v.Name], wrong
		})
		if last != want || err != nil {
			t.Errorf("after %q the last question is %s, want %s: %v", choice, last, want, err)
		}
	}
}

func TestFencingIsSetUpOnce(t *testing.T) {
	c := debianPair()
	c.Options = optionsOf("stonith-enabled=false")
	expect := func(command, want string) {
		t.Helper()
		site, _, err := planned(c, command)
		if got := strings.Join(site.FencingSetup(*c), " "); got != want || err != nil {
			t.Errorf("%s sets up %q, want %q: %v", command, got, want, err)
		}
	}
	prepare(t, c, 0, usualLamp)
	const command = "lamp-pair fencing=proxmox fence-options=ip=pve"
	expect(command, "proxmox ip=pve")
	prepare(t, c, 0, command)
	c.HasFenceDevices, c.Options = true, optionsOf()
	expect("lamp-pair", "")
	expect("lamp-pair fencing=vmware", "vmware")
}
