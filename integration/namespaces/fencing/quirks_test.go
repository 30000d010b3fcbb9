package fencing

import (
	"testing"
	"time"
)

// quirks are how the stand-ins differ from a perfect device.
type quirks struct {
	thinks, takes time.Duration // for a status, and for a command
	refuses       bool          // commands have no effect, as under Proxmox's backup lock
	staysOff      bool
	elsewhere     string // a machine that is reported as off, because it has moved to another host
}

func (p *pair) behave(q quirks) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.quirks = q
}

// fencedJob forms a pair with fencing, in which a runs a service.
func fencedJob(t *testing.T, kind string, device func(*pair) string) (_ *pair, setupCommand string) {
	p := begin(t)
	p.must(p.Configure(t.Context(), "primitive job ocf:systole:Dummy params state=/run/job op monitor interval=10s\nlocation here job 10: a\nproperty stonith-enabled=false\n"))
	setupCommand = setup(kind, device(p), password)
	p.says("a", setupCommand)
	p.until("a", "test -e /run/job; crm health")
	return p, setupCommand
}

func TestMachineStaysOff(t *testing.T) {
	p, _ := fencedJob(t, "redfish", func(p *pair) string { return p.redfish() + " pcmk_on_timeout=5s pcmk_reboot_timeout=5s" })
	p.behave(quirks{refuses: true})
	p.says("b", "! stonith_admin --reboot a", "pcmk_reboot_timeout")
	p.behave(quirks{staysOff: true})
	p.Node("a").PowerCut()
	p.until("b", "test -e /run/job; crm health | grep 'could not power it on'")
}

// To its peer and to the agent, a hibernated machine looks like one without power.
func TestHibernatedGuestIsNotResumed(t *testing.T) {
	p, _ := fencedJob(t, "proxmox", (*pair).proxmox)
	p.Node("a").PowerCut()
	p.until("b", "test -e /run/job; crm health | grep 'discard its saved state'")
	if p.starts != "" {
		t.Errorf("the device was told to start %q", p.starts)
	}
	p.says("b", "stonith_admin --reboot a")
	p.until("b", "crm health")
}

func TestMigratedGuestIsNotFenced(t *testing.T) {
	p, _ := fencedJob(t, "vmware", (*pair).vmware)
	const blocked = "fence-a reports that a is off"
	p.behave(quirks{elsewhere: "a"})
	p.says("b", "! stonith_admin --reboot a", "although that node is running")
	p.until("b", "crm health | grep '"+blocked+"'")
	p.behave(quirks{})
	p.until("b", "crm health --check")

	p.behave(quirks{elsewhere: "a"})
	p.says("b", "! crm health --check", blocked)
	p.must(p.Reload(t.Context(), p.Node("b")))
	p.until("b", "crm cluster status | grep together")
	p.Node("a").PowerCut()
	p.until("b", "crm health | grep 'proves nothing'")
	p.says("b", "test ! -e /run/job; stonith_admin --confirm a")
	p.until("b", "test -e /run/job")
}

func TestSlowDeviceIsReported(t *testing.T) {
	p, setupAgain := fencedJob(t, "redfish", (*pair).redfish)
	p.behave(quirks{thinks: 2 * time.Second})
	p.says("a", setupAgain, "priority-fencing-delay=")
	p.behave(quirks{takes: 4 * time.Second})
	p.says("b", "crm cluster drill --fence --yes", "off after", "priority-fencing-delay=")
}

func TestDrillFencesANodeWithTwoServices(t *testing.T) {
	p, _ := fencedJob(t, "redfish", (*pair).redfish)
	p.must(p.Configure(t.Context(), "primitive mail ocf:systole:Dummy params state=/run/mail\nlocation too mail 10: a\n"))
	p.until("a", "test -e /run/mail; crm health")
	p.says("b", "! crm cluster drill --fence --yes mail", "leave out --fence or the name")
	p.says("b", "crm cluster drill --fence --yes", "Move mail to b", "Move job, mail to b", "fenced a")
}
