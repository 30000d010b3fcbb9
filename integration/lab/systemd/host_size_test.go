package systemd

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/google/nftables"
	"github.com/vishvananda/netns"
)

// This file makes the machines of "make bench-host" large, and checks that they are.

// size is what a host has besides its service. Only the active machine has the connections.
type size struct{ routes, blocked, connections, processes, mounts int }

// mountsPerTree is the number of mounts that one command of growScript adds.
const mountsPerTree = 20

func scaled(percent int) size {
	return size{
		routes: 1000 * percent, blocked: 800 * percent, connections: 600 * percent, processes: 200 * percent,
		mounts: mountsPerTree * percent,
	}
}

func (s size) String() string {
	return fmt.Sprintf("%d routes, %d blocked addresses, %d idle connections, %d processes and %d mounts",
		s.routes, s.blocked, s.connections, s.processes, s.mounts)
}

// nginxConf shares the idle connections among several workers, so that each needs fewer than 20,000 open files.
const nginxConf = `user www-data;
pid /run/nginx.pid;
error_log /var/log/nginx/error.log;
worker_processes 6;
worker_rlimit_nofile 16000;
events {
	worker_connections 15000;
}
http {
	access_log off;
	keepalive_timeout 1h;
	server {
		listen %d reuseport;
		root /var/www/html;
	}
}
`

// prepare sets up an empty pair that is configured like a large one.
func (h *hosts) prepare(t *testing.T) {
	for _, m := range h.machines {
		must(t, m.write("/etc/nginx/nginx.conf", fmt.Sprintf(nginxConf, h.entrant.idlePort)))
		must(t, m.write("/etc/systemd/networkd.conf", "[Network]\nManageForeignRoutes=no\n")) // as on any router
	}
	h.setUp(t)
	for _, m := range h.machines {
		pid, err := m.node.Run(t.Context(), nil, "pgrep", "--oldest", "--exact", "systemd")
		must(t, err)
		m.initPID = strings.TrimSpace(pid) // the machines do not boot again
	}
}

// growScript ends when systemd has seen the last mount, and the last process is there.
const growScript = `addresses() { # first octet, second octet, how many
	awk "BEGIN { for (i = 0; i < $3; i++) print $1 \".\" $2 + int(i / 65536) \".\" int(i / 256) % 256 \".\" i % 256 }"
}
nft -f - <<END
table inet blocklist {
	set blocked { type ipv4_addr; elements = { $(addresses 172 16 $blocked | paste -sd ,) }; }
	chain input { type filter hook input priority 0; ip saddr @blocked drop; }
}
END
addresses 100 64 $routes | sed 's/.*/route add & via 10.77.0.1 proto bgp/' | ip -batch -

mount --mkdir -t tmpfs guest /mnt/guest1
for i in $(seq 2 $per_tree); do mount --mkdir -t tmpfs guest /mnt/guest1/$i; done
for i in $(seq 2 $trees); do mount --mkdir --rbind /mnt/guest1 /mnt/guest$i; done
until systemctl is-active /mnt/guest$trees/$per_tree; do sleep 0.2; done

systemd-run --unit=guests --slice=guests -p TasksMax=infinity -p Type=notify -p NotifyAccess=all \
	perl -e 'for (2..shift) { (fork // die "fork: $!") or sleep, exit }
		system "systemd-notify --ready"; sleep' $processes`

// grow gives both machines all but the connections, which settle adds.
func (h *hosts) grow(t *testing.T, to size) {
	variables := fmt.Sprintf("routes=%d blocked=%d processes=%d trees=%d per_tree=%d\n",
		to.routes, to.blocked, to.processes, to.mounts/mountsPerTree, mountsPerTree)
	failures := make([]error, len(h.machines))
	var growing sync.WaitGroup
	for i, m := range h.machines {
		growing.Go(func() { _, failures[i] = try(t, m, variables+growScript) })
	}
	growing.Wait()
	must(t, errors.Join(failures...))
	h.size = to
	h.forgetFailures(t)
}

// checkSize fails unless both machines still have all that grow gave them. Nothing restores any of it, so they had it
// during all earlier measurements too.
func (h *hosts) checkSize(t *testing.T) {
	if h.size == (size{}) {
		return
	}
	for _, m := range h.machines {
		has := size{
			routes:      countLines(t, m, "ip route show proto bgp"),
			blocked:     countBlocked(t, m),
			connections: h.size.connections, // checked for each trial
			processes:   countProcesses(t, m),
			mounts:      countLines(t, m, "sed -n '\\, /mnt/guest,p' /proc/1/mounts"),
		}
		if has != h.size {
			t.Fatalf("%s has %v, but should have %v", m.name, has, h.size)
		}
	}
}

func countLines(t *testing.T, m *machine, script string) (n int) {
	_, err := fmt.Sscan(run(t, m, script+" | wc -l"), &n)
	must(t, err)
	return n
}

func countProcesses(t *testing.T, m *machine) int {
	pids, err := os.ReadFile(m.group("guests.slice/guests.service/cgroup.procs"))
	must(t, err)
	return len(strings.Fields(string(pids)))
}

// countBlocked does without nft, which never finishes a long list beside a program that keeps changing the firewall.
func countBlocked(t *testing.T, m *machine) int {
	network, err := netns.GetFromPid(m.node.PID())
	must(t, err)
	defer network.Close()
	firewall, err := nftables.New(nftables.WithNetNSFd(int(network)))
	must(t, err)
	table := &nftables.Table{Family: nftables.TableFamilyINet, Name: "blocklist"}
	blocked, err := firewall.GetSetElements(&nftables.Set{Table: table, Name: "blocked"})
	must(t, err)
	return len(blocked)
}
