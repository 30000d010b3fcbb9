package fencing

import (
	"context"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

func TestMain(m *testing.M) {
	if os.Getenv("SYSTOLE_LONG") != "" {
		nscluster.Main(m)
	}
	m.Run()
}

const waitTimeout = 3 * time.Minute

type pair struct {
	*testing.T
	*nscluster.Cluster
	dir         string
	certificate []byte // of the HTTPS stand-ins, for example.com

	mu     sync.Mutex // of the power
	cuts   string     // the machines that have lost it
	quirks quirks
	starts string // the machines that a device was told to start
}

func skipUnlessLong(t *testing.T) {
	if os.Getenv("SYSTOLE_LONG") == "" {
		t.Skip("a long test: make long runs it")
	}
}

func begin(t *testing.T) *pair { return beginWith(t, nscluster.Builtin(), (*pair).ownFiles) }

// beginWith starts a pair without resources, and calls booted after each boot of a machine.
func beginWith(t *testing.T, web nscluster.Web, booted func(*pair, *netlab.Node) error) *pair {
	skipUnlessLong(t)
	p := &pair{T: t}
	var err error
	p.dir, err = os.MkdirTemp("/tmp", "f") // the path must be short, because it has sockets
	p.must(err)
	p.must(syscall.Mount("disks", p.dir, "tmpfs", 0, "mode=700"))
	t.Cleanup(func() { p.must(errors.Join(syscall.Unmount(p.dir, syscall.MNT_DETACH), os.Remove(p.dir))) })
	p.must(os.Symlink(filepath.Join(nscluster.Bin(), "crm"), filepath.Join(p.dir, "stonith_admin")))
	p.Cluster, err = nscluster.Start(t.Context(),
		nscluster.Options{Dir: p.dir, Bin: nscluster.Bin(), Nodes: 2, DetectWithin: 5 * time.Second, Web: web, Crowded: true,
			Booted: func(n *netlab.Node) error { return booted(p, n) }})
	if p.Cluster != nil {
		t.Cleanup(p.Lab.Close)
	}
	p.must(err)
	p.must(p.AwaitOnline(t.Context()))
	return p
}

// ownFiles keeps what templates and ssh write inside the node.
func (p *pair) ownFiles(n *netlab.Node) error {
	_, err := n.Run(p.Context(), nil, "sh", "-ec", `mount -t tmpfs home /root; mkdir /run/etc /run/work
		mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work etc /etc`)
	return err
}

func (p *pair) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *pair) power(machine, on, off string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	time.Sleep(p.quirks.thinks)
	if n := p.Node(machine); n != nil && n.Running() && machine != p.quirks.elsewhere {
		return on
	}
	return off
}

func (p *pair) switchTo(machine string, on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	time.Sleep(p.quirks.takes)
	if on {
		p.starts += machine
	}
	switch n := p.Node(machine); {
	case on == n.Running(), p.quirks.refuses, on && p.quirks.staysOff:
	case !on:
		p.cuts += machine
		n.PowerCut()
	default:
		if err := p.Boot(n); err != nil {
			p.Error(err)
		}
	}
}

func (p *pair) try(node, script string) (string, error) {
	ctx, cancel := context.WithTimeout(p.Context(), waitTimeout)
	defer cancel()
	n := p.Node(node)
	return n.Run(ctx, nscluster.Env(nscluster.Bin()+":"+p.dir, n.Dir), "sh", "-ec", "exec 2>&1\n"+script)
}

// says runs a script that must succeed and print some words.
func (p *pair) says(node, script string, words ...string) string {
	p.Helper()
	output, err := p.try(node, script)
	p.Logf("%s# %s\n%s", node, script, output)
	p.must(err)
	for _, w := range words {
		if !strings.Contains(output, w) {
			p.Fatalf("want %q", w)
		}
	}
	return output
}

func (p *pair) until(node, script string) {
	p.Helper()
	succeeds := func() bool {
		_, err := p.try(node, script)
		return err == nil
	}
	if !waittest.Within(waitTimeout/2, time.Second, succeeds) {
		p.says(node, "crm history events; crm status; "+script)
	}
}

func setup(kind, settings, password string) string {
	return "echo '" + password + "' | crm cluster fencing setup " + kind + " --yes --password-file - ip=" + host + " " + settings
}

// TestKinds sets each kind up, and then tests it as docs/fencing.md says.
func TestKinds(t *testing.T) {
	for kind, device := range map[string]func(*pair) string{
		"ipmi": (*pair).ipmi, "redfish": (*pair).redfish, "proxmox": (*pair).proxmox, "vmware": (*pair).vmware, "libvirt": (*pair).libvirt,
	} {
		t.Run(kind, func(t *testing.T) {
			p := begin(t)
			settings := device(p)
			p.must(p.Configure(t.Context(), p.AddressText()+"\nproperty two-node-takeover=everything takeover-deadline=30s accept-unfenced-data=2026-01-01\n"))
			p.says("a", "! "+setup(kind, settings+" b.username=nobody", "wrong"), "cannot use fence-", "nothing was changed")
			p.says("a", setup(kind, settings, password), "Tested from a: fence-b", "Tested from b: fence-a", "Fencing is on")
			p.says("b", "crm cluster fencing setup "+kind+" ip="+host+" "+settings, "nothing changed")
			p.says("a", "! crm configure save - | grep -e takeover -e unfenced -e sesame")
			for _, turn := range [][2]string{{"a", "b"}, {"b", "a"}} {
				from, target := turn[0], turn[1]
				p.says(from, "crm node fence "+target)
				p.until(from, "stonith_admin --history "+target+" | grep successful")
				p.until(from, "crm health")
			}
			p.says("a", "stonith_admin --history '*'", "reboot of a successful", "reboot of b successful", "2 events")
			p.says("a", "! grep sesame "+p.dir+"/*/systoled.log")
			if p.cuts != "ba" {
				t.Errorf("the device has reset %q", p.cuts)
			}
		})
	}
}

func TestMistakesChangeNothing(t *testing.T) {
	p := begin(t)
	settings := p.proxmox()
	p.must(p.Configure(t.Context(), "primitive job ocf:systole:Dummy params state=/run/job\nlocation here job inf: a\nproperty stonith-enabled=false\n"))
	verified := strings.TrimPrefix(settings, "ssl_insecure=1")
	const state = "crm configure show; ! crm resource secret get fence-a password -C"
	before := p.says("a", state)
	for mistake, words := range map[string]string{
		settings + " b.plug=102": "reports that b is off",
		settings + " b.plug=100": "the same machine",
		settings + " vmtyp=lxc":  "did you mean vmtype?",
		verified:                 "self-signed",
	} {
		p.says("a", "! "+setup("proxmox", mistake, password), words, "nothing was changed")
	}
	p.says("a", "! crm cluster fencing setup witness", "third voter")
	trusted := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.certificate})
	p.says("a", "echo '"+string(trusted)+"' >>/etc/ssl/certs/ca-certificates.crt; echo "+host+" example.com >>/etc/hosts")
	p.says("a", setup("proxmox", verified+" a.ip=example.com b.ip=example.com --dry-run", password), "plug=101")
	if p.says("a", state) != before {
		t.Error("the cluster has changed")
	}
	p.says("a", "rm /run/job; mkdir -p /run/job/stuck; ! crm -w resource stop job")
	p.says("a", "! "+setup("proxmox", settings, password), "a would be fenced at once")
	p.must(p.ShutDown(t.Context(), p.Node("b")))
	p.says("a", "! "+setup("proxmox", settings, password), "b is offline")
}

// Automation runs the template on both machines at once. They are on standby, because this kernel may have no IPVS.
func TestTemplateSetsUpAHypervisor(t *testing.T) {
	p := begin(t)
	command := "echo '" + password + "' | crm template lvs-pair --apply --yes --password-file - address=10.77.0.100 servers=10.77.0.21 " +
		"fencing=proxmox 'fence-options=ip=" + host + " " + p.proxmox() + "'"
	for _, n := range p.Nodes {
		p.says(n.Name, "mount -t tmpfs modules /sys/module; mkdir /sys/module/ip_vs; crm node standby "+n.Name)
	}
	var both sync.WaitGroup
	for _, n := range p.Nodes {
		both.Go(func() {
			output, err := p.try(n.Name, command)
			if t.Log(output); err != nil && !strings.Contains(output, "the configuration is loaded") {
				t.Error(err)
			}
		})
	}
	both.Wait()
	p.says("b", "crm configure show", "directors", "plug=101", "stonith-enabled=true")
}
