package systemd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/webload"
)

// This file has the events of the benchmark. Each fails its test unless it has taken effect.

type event struct {
	name string
	play func(*testing.T, *pair)
	// repair brings back what the event has broken, once the pair serves again or has had its time. It may be nil.
	repair func(*testing.T, *pair)
	// needs says whether a pair can have the event; nil means that all can.
	needs func(*pair) bool
	// crowd visits during the event, and its URL is a path. With endsCrowd, the crowd is the event, and leaves when play returns.
	crowd     *webload.Crowd
	endsCrowd bool
	// interrupts says that no cluster could hide the event from the visitors.
	interrupts bool
	// The event itself calls for this many starts of the service, and fencings. Further ones are needless.
	starts   map[*service]int
	fencings int
}

const restartRounds = 3

var (
	oneStart     = map[*service]int{nginx: 1, mariadb: 1}
	eachInstance = map[*service]int{nginx: 2, mariadb: 1}
)

var events = []event{
	{name: "active machine pauses for 2 s", play: func(t *testing.T, p *pair) { pauseMachine(t, p.active, 2*time.Second) }, interrupts: true},
	{name: "active machine pauses for 5 s", play: func(t *testing.T, p *pair) { pauseMachine(t, p.active, 5*time.Second) }, interrupts: true},
	{name: "idle machine pauses for 5 s", needs: (*pair).clustered, play: func(t *testing.T, p *pair) { pauseMachine(t, p.idle, 5*time.Second) }},
	{name: "switch reboots for 20 s", play: func(t *testing.T, p *pair) { rebootSwitch(t, p, 20*time.Second) }, interrupts: true},
	{name: "storage stalls for 20 s", play: func(t *testing.T, p *pair) { stallStorage(t, p, 20*time.Second) }},
	{name: "server is restarted 3 times", play: restartServer, starts: map[*service]int{nginx: 2 * restartRounds, mariadb: restartRounds}},
	{name: "server is reloaded", play: func(t *testing.T, p *pair) { p.onServers(t, p.service.reload) }},
	{name: "typo is corrected after 5 s", play: correctTypo, interrupts: true, starts: eachInstance},
	{name: "server is upgraded", play: upgradeServer, starts: eachInstance},
	{name: "cluster software is upgraded", needs: (*pair).clustered, play: upgradeManager},
	{name: "firewall is reloaded", play: reloadFirewall},
	{name: "network is reloaded", play: reloadNetwork},
	{name: "idle machine reboots", needs: (*pair).clustered, play: func(t *testing.T, p *pair) { rebootCleanly(t, p.idle) }, starts: map[*service]int{nginx: 1}},
	{name: "active machine reboots", play: func(t *testing.T, p *pair) { rebootCleanly(t, p.active) }, starts: oneStart},
	{name: "server hangs for 15 s", play: func(t *testing.T, p *pair) { suspendServer(t, p, 15*time.Second) }, interrupts: true},
	{name: "server hangs for good", play: signalServer("STOP"), repair: reviveServer, interrupts: true, starts: oneStart},
	{name: "server crashes", play: signalServer("KILL"), repair: reviveServer, interrupts: true, starts: oneStart},
	{name: "active machine crashes", play: crashMachine, repair: resetMachine, interrupts: true, starts: oneStart, fencings: 1},
	{name: "active machine loses power", play: cutPower, repair: resetMachine, interrupts: true, starts: oneStart, fencings: 1},
	{name: "server crashes and recovers for 130 s", needs: (*pair).hasDatabase, play: recoverSlowly, repair: endRecovery, interrupts: true, starts: oneStart},
}

// servers returns the machines that run the service.
func (p *pair) servers() []*machine {
	if p.service.cloned && p.clustered() {
		return []*machine{p.idle, p.active}
	}
	return []*machine{p.active}
}

func (p *pair) onServers(t *testing.T, script string) {
	t.Helper()
	if !p.clustered() {
		const restart = "systemctl restart mariadb"
		script = strings.NewReplacer(mariadb.restart, restart, mariadb.afterTypo, restart).Replace(script)
	}
	for _, m := range p.servers() {
		run(t, m, script)
	}
}

// freeze stops a machine's processes. Its kernel is shared and would go on answering, so its packets are dropped too.
func freeze(t *testing.T, m *machine) { freezeGroup(t, m, m.cgroup) }

func freezeGroup(t *testing.T, m *machine, cgroup string) {
	must(t, m.node.Cut(netlab.Receiving))
	must(t, os.WriteFile(filepath.Join(cgroup, "cgroup.freeze"), []byte("1"), 0))
	must(t, m.node.Cut(netlab.Sending))
}

func frozen(t *testing.T, m *machine) bool {
	state, err := os.ReadFile(filepath.Join(m.cgroup, "cgroup.events"))
	must(t, err)
	return strings.Contains(string(state), "frozen 1")
}

// reconnect mends a machine's cable, unless the machine has been switched off meanwhile.
func reconnect(t *testing.T, m *machine) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.node.Running() {
		must(t, m.node.Reconnect())
	}
}

func pauseMachine(t *testing.T, m *machine, length time.Duration) {
	over := time.After(length)
	freeze(t, m)
	time.Sleep(length / 2)
	if !frozen(t, m) {
		t.Fatalf("%s has not paused", m.name)
	}
	<-over
	reconnect(t, m)
	must(t, m.thaw())
}

// rebootSwitch takes the carrier from both machines, and with it the way to the gateway and the BMCs.
func rebootSwitch(t *testing.T, p *pair, length time.Duration) {
	for _, m := range p.machines {
		must(t, m.node.Cut(netlab.Both))
	}
	time.Sleep(length)
	for _, m := range p.machines {
		reconnect(t, m)
	}
}

// stallStorage holds up the writes to all disks of a pair, below their page caches.
func stallStorage(t *testing.T, p *pair, length time.Duration) {
	interrupted, stop := netlab.Context() // Ctrl-C must not leave processes that wait for a frozen file system
	defer stop()
	command(t, "fsfreeze", "--freeze", p.storage)
	defer command(t, "fsfreeze", "--unfreeze", p.storage)
	written := make(chan error, 1)
	go func() {
		_, err := try(t, p.active, "date >/root/stall; sync /root/stall")
		written <- err
	}()
	select {
	case err := <-written:
		t.Fatalf("a write has not waited for the storage: %v", err)
	case <-interrupted.Done():
		t.Fatal("interrupted")
	case <-time.After(length):
	}
}

func restartServer(t *testing.T, p *pair) {
	for range restartRounds {
		before := p.service.starts(t, p)
		p.onServers(t, p.service.restart)
		if !p.visitors.awaitSteady(waitTimeout) {
			t.Fatal("the server has not come back")
		}
		if p.service.starts(t, p) < before+len(p.servers()) {
			t.Fatal("the server has not restarted")
		}
	}
}

// correctTypo restarts the server with a bad configuration on both machines, and corrects it 5 s after the server is gone.
func correctTypo(t *testing.T, p *pair) {
	p.onBoth(t, `printf '[mysqld]\ntypo\n' >`+p.service.typoFile)
	pid := run(t, p.active, "pgrep --oldest --exact "+p.service.process)
	p.onServers(t, "systemd-run "+p.service.restart) // it fails, or waits for the correction
	run(t, p.active, "while [ -e /proc/"+pid+" ]; do sleep 0.05; done")
	if p.visitors.awaitSteady(5 * time.Second) {
		t.Fatal("the server runs in spite of the typo")
	}
	p.onBoth(t, "rm "+p.service.typoFile)
	p.onServers(t, p.service.afterTypo)
}

// replacing wraps a script, which then fails unless it has replaced the file of a program.
func replacing(program, script string) string {
	return fmt.Sprintf("ln -f /usr/sbin/%[1]s /root/replaced\n%[2]s\n[ ! /usr/sbin/%[1]s -ef /root/replaced ]", program, script)
}

// runsInstalled is a script that fails if a process still runs a replaced program.
func runsInstalled(program string) string {
	return fmt.Sprintf(`[ "$(readlink /proc/$(pgrep --oldest --exact %[1]s)/exe)" = /usr/sbin/%[1]s ]`, program)
}

func upgradeServer(t *testing.T, p *pair) {
	p.onBoth(t, replacing(p.service.process, "dpkg -i /root/"+p.service.deb+".deb"))
	p.onServers(t, p.service.afterUpgrade)
	p.awaitWhole(t)
	p.findActive(t)
	poll(t, p.active, runsInstalled(p.service.process))
}

func upgradeManager(t *testing.T, p *pair) {
	for _, m := range []*machine{p.idle, p.active} {
		run(t, m, replacing(p.process, p.upgrade))
		poll(t, m, runsInstalled(p.process))
		p.awaitWhole(t)
	}
}

// reloadFirewall loads Debian's nftables.conf, which flushes everybody's rules.
func reloadFirewall(t *testing.T, p *pair) {
	p.onBoth(t, "nft add table inet witness; systemctl reload nftables; ! nft list table inet witness")
}

// reloadNetwork makes systemd-networkd remove the addresses that it does not know, as "netplan apply" does.
func reloadNetwork(t *testing.T, p *pair) {
	p.onBoth(t, `ip address add 10.78.0.1/32 dev eth0
		networkctl reconfigure eth0
		while [ "$(ip address show to 10.78.0.1)" ]; do sleep 0.1; done`)
}

func rebootCleanly(t *testing.T, m *machine) {
	_, before := m.state()
	run(t, m, "systemd-run --on-active=100ms --timer-property=AccuracySec=1ms systemctl reboot")
	await(t, "the reboot", func() error {
		_, boots := m.state()
		if boots == before {
			return fmt.Errorf("%s has not shut down", m.name)
		}
		return nil
	})
}

// signalServer sends a signal to all processes of the server on the active machine.
func signalServer(signal string) func(*testing.T, *pair) {
	return func(t *testing.T, p *pair) {
		run(t, p.active, fmt.Sprintf("kill -%s $(pgrep --exact %s)", signal, p.service.process))
	}
}

// suspendServer stands for an overload that passes. The cluster may have ended the processes by then.
func suspendServer(t *testing.T, p *pair, length time.Duration) {
	run(t, p.active, fmt.Sprintf("pids=$(pgrep --exact %s); kill -STOP $pids; sleep %g; kill -CONT $pids || true", p.service.process, length.Seconds()))
}

func reviveServer(t *testing.T, p *pair) { revive(t, p, p.service.process) }

// revive kills a server that still hangs, and starts a unit that neither systemd nor a cluster manager has started.
func revive(t *testing.T, p *pair, process string) {
	unit := strings.Replace(process, "mariadbd", "mariadb", 1)
	run(t, p.active, fmt.Sprintf(`hung=$(pgrep --runstates T --exact %[1]s) && kill -KILL $hung || true
		if systemctl is-enabled %[2]s && { [ "$hung" ] || ! systemctl is-active %[2]s; }; then systemctl restart %[2]s; fi`, process, unit))
}

// recoverSlowly has every start of MariaDB write for longer than its timeout before it takes a connection, and kills the server.
func recoverSlowly(t *testing.T, p *pair) {
	const seconds = 130
	p.onBoth(t, fmt.Sprintf(`for i in $(seq %d); do
		printf 'INSERT INTO year.visits VALUES (REPEAT("x", 60000));\nDO SLEEP(1);\n'; done >>/etc/mysql/year.sql`, seconds))
	signalServer("KILL")(t, p)
	if p.visitors.awaitSteady(seconds * time.Second) {
		t.Fatal("the recovery was shorter")
	}
}

func endRecovery(t *testing.T, p *pair) { p.onBoth(t, "sed -Ei '/REPEAT|SLEEP/d' /etc/mysql/year.sql") }

// crashMachine leaves the power and the carrier on, as a kernel panic does.
func crashMachine(t *testing.T, p *pair) { freeze(t, p.active) }

func cutPower(_ *testing.T, p *pair) { p.active.switchOff() }

// resetMachine boots the machine that was lost, unless fencing has done so.
func resetMachine(t *testing.T, p *pair) {
	if frozen(t, p.active) {
		p.active.switchOff()
	}
	p.switchOn(t)
}
