package systemd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
)

// This file builds the machines, the storage and the network on which a contestant of the benchmark runs.

// pair is a contestant on its two machines, or on one if it has no cluster. One subtest uses it at a time.
type pair struct {
	contestant
	machines []*machine
	bmcs     []*bmc // none without fencing
	address  string
	storage  string // the file system that holds the images of its disks
	visitors visitors
	dismiss  func() // ends the visits

	active, idle *machine // at the beginning of the current event
	remark       string   // on the current event, for its cell
	retired      bool
}

func (p *pair) clustered() bool   { return p.manager != noCluster }
func (p *pair) hasDatabase() bool { return p.service.database }

const networkFile = "[Match]\nName=eth0\n[Network]\nAddress=%s/24\nGateway=10.77.0.1\nLinkLocalAddressing=no\n"

// newPairs makes machines that are off, and starts their visitors.
func newPairs(t *testing.T, chosen []contestant, debian string) []*pair {
	network, cgroups := newNetwork(t)
	var pairs []*pair
	for i, c := range chosen {
		p := &pair{contestant: c, address: fmt.Sprint("10.77.0.", 201+i), storage: filepath.Join(network.Dir, c.name)}
		mountDisk(t, p.storage+".img", p.storage, "8G")
		shared := filepath.Join(p.storage, "shared")
		mountDisk(t, shared+".img", shared, "2G")
		for j, suffix := range []string{"-a", "-b"} {
			number := 2*i + j + 1
			node, err := network.Add(c.host+suffix, number)
			must(t, err)
			m := p.addMachine(t, node, debian, cgroups)
			must(t, syscall.Mount(shared, filepath.Join(m.root, "srv"), "", syscall.MS_BIND, ""))
			if !p.clustered() {
				p.address = node.Addr.String()
				break
			}
			if c.service == mariadb {
				p.bmcs = append(p.bmcs, startBMC(t, m, bmcAddress(m)))
			}
		}
		p.invite(t)
		pairs = append(pairs, p)
	}
	return pairs
}

// invite starts the visitors. They come until the test ends, or until dismiss is called.
func (p *pair) invite(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var visiting sync.WaitGroup
	visiting.Go(func() { p.visitors.run(ctx, p.service.visitEvery, p.visit) })
	p.dismiss = func() {
		cancel()
		visiting.Wait()
	}
	t.Cleanup(p.dismiss)
}

func bmcAddress(m *machine) string { return fmt.Sprint("10.77.0.", 100+m.node.Addr.As4()[3]) }

// mountDisk makes a file system in an image. Its mount and its loop device end with the lab.
func mountDisk(t *testing.T, image, at, size string) {
	command(t, "mkfs.ext4", "-q", image, size)
	command(t, "mount", "--mkdir", "-o", "loop,noinit_itable", image, at)
}

func command(t *testing.T, argv ...string) {
	t.Helper()
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%q: %v: %s", argv, err, out)
	}
}

func (p *pair) addMachine(t *testing.T, node *netlab.Node, debian, cgroups string) *machine {
	mountDisk(t, filepath.Join(p.storage, node.Name+".img"), node.Dir, "2G")
	m, err := newMachine(node, debian, cgroups)
	must(t, err)
	t.Cleanup(m.switchOff)
	must(t, m.write("/etc/resolv.conf", ""))
	must(t, m.write("/etc/systemd/network/eth0.network", fmt.Sprintf(networkFile, node.Addr)))
	for _, server := range []string{"nginx", "apache2", "php*-fpm", "mariadb", "nfs-server", "keepalived", "corosync", "pacemaker"} {
		units, _ := filepath.Glob(m.root + "/lib/systemd/system/" + server + ".s*") // the service, and its socket
		for _, unit := range units {
			command(t, "systemctl", "--root", m.root, "disable", filepath.Base(unit))
		}
	}
	command(t, "systemctl", "--root", m.root, "enable", "systemd-networkd", "nftables")
	command(t, "systemctl", "--root", m.root, "mask", "timers.target") // nothing happens but the events
	command(t, "cp", os.Getenv("SYSTOLE_PACKAGE"), filepath.Join(m.root, "root/systole.deb"))
	p.machines = append(p.machines, m)
	return m
}

// expand fills in the names and addresses of the pair.
func (p *pair) expand(text string) string {
	a := p.machines[0]
	b := p.machines[len(p.machines)-1]
	return strings.NewReplacer("{vip}", p.address, "{password}", bmcPassword,
		"{a}", a.name, "{a.ip}", a.node.Addr.String(), "{a.bmc}", bmcAddress(a),
		"{b}", b.name, "{b.ip}", b.node.Addr.String(), "{b.bmc}", bmcAddress(b)).Replace(text)
}

// onBoth runs a script on one machine after the other.
func (p *pair) onBoth(t *testing.T, script string) {
	t.Helper()
	for _, m := range p.machines {
		run(t, m, p.expand(script))
	}
}

func (p *pair) setUp(t *testing.T) {
	for _, m := range p.machines {
		must(t, m.write("/etc/hosts", p.expand("127.0.0.1 localhost\n{a.ip} {a}\n{b.ip} {b}\n")))
		must(t, os.WriteFile(filepath.Join(m.root, "usr/sbin/repack"), []byte(repackScript), 0o755))
	}
	p.switchOn(t)
	p.onBoth(t, p.service.install)
	p.install(t, p)
	p.awaitWhole(t)
}

// switchOn boots the machines that are off.
func (p *pair) switchOn(t *testing.T) {
	for _, m := range p.machines {
		must(t, m.switchOn())
	}
	for _, m := range p.machines {
		poll(t, m, "systemctl is-active multi-user.target")
	}
}

// poll works like until, but takes less processor time from the contestants.
func poll(t *testing.T, m *machine, script string) {
	t.Helper()
	await(t, script, func() error {
		_, err := try(t, m, script)
		if err != nil {
			time.Sleep(time.Second)
		}
		return err
	})
}

// awaitWhole waits until the service answers and either machine could run it.
func (p *pair) awaitWhole(t *testing.T) {
	t.Helper()
	for _, m := range p.machines {
		poll(t, m, p.expand(p.ready))
	}
	if !p.visitors.awaitSteady(waitTimeout) {
		t.Fatalf("%s does not answer steadily within %v", p.address, waitTimeout)
	}
}

// rescue is what an administrator does for a pair that has not recovered by itself.
func (p *pair) rescue(t *testing.T) {
	p.switchOn(t)
	if p.clustered() {
		p.onBoth(t, "systemctl start "+p.units)
	}
	p.forgetFailures(t)
}

// forgetFailures stands for the weeks between two events.
func (p *pair) forgetFailures(t *testing.T) {
	poll(t, p.machines[0], p.cleanup)
}

func (p *pair) visit(ctx context.Context) error {
	_, err := p.service.request(ctx, p.address)
	return err
}

func (p *pair) findActive(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	name, err := p.service.request(ctx, p.address)
	must(t, err)
	i := slices.IndexFunc(p.machines, func(m *machine) bool { return m.name == name })
	if i < 0 {
		t.Fatalf("%s is served by %q", p.address, name)
	}
	p.active = p.machines[i]
	p.idle = p.machines[len(p.machines)-1-i]
}

func (p *pair) fencings() (n int) {
	for _, b := range p.bmcs {
		n += int(b.cuts.Load())
	}
	return n
}
