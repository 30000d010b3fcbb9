package gfs2

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
	"systole/integration/waittest"
)

// This file sets up a cluster that writes to one GFS2, and judges what it has kept.

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != insideName {
		lab.Main(m)
	} else if err := programs[os.Args[1]](); err != nil {
		fmt.Println("failed:", err)
		os.Exit(1)
	}
}

// configuration is as a cluster with Pacemaker has it.
const configuration = `primitive dlm ocf:pacemaker:controld op monitor interval=10s on-fail=fence
primitive fs ocf:systole:Filesystem params device=/dev/ubdb directory=/srv/shared fstype=gfs2 options=noatime \
	op monitor interval=10s on-fail=fence
group storage dlm fs
clone everywhere storage meta interleave=true
property no-quorum-policy=freeze
op_defaults timeout=90s
`

// waitTimeout is how long each wait may take.
const waitTimeout = 90 * time.Second

type site struct {
	*testing.T
	*labcluster.Cluster
}

// newLab makes a lab whose nodes have the tools of GFS2.
func newLab(t *testing.T) *lab.Lab {
	l := lab.New(t)
	for _, tool := range []string{"mkfs.gfs2", "fsck.gfs2"} {
		path, err := exec.LookPath(tool)
		if err == nil {
			_, err = l.Put(path)
		}
		if err != nil {
			t.Fatalf("%v: install the package gfs2-utils", err)
		}
	}
	return l
}

// fencing configures the lab's power switch.
func (s site) fencing() string {
	var names []string
	for _, n := range s.Nodes {
		names = append(names, n.Name)
	}
	return fmt.Sprintf("primitive power stonith:fence_lab params pcmk_host_list=%q op start timeout=60s\n"+
		"property stonith-enabled=true stonith-action=off stonith-timeout=60s stonith-max-attempts=100\n", strings.Join(names, " "))
}

// newSite returns when all nodes write.
func newSite(t *testing.T, names ...string) site {
	l := newLab(t)
	// A killed daemon must be back within its lease.
	s := site{t, &labcluster.Cluster{Lab: l, DetectWithin: l.DetectWithin(6 * time.Second)}}
	disk, err := l.SharedDisk("gfs2", 256)
	s.must(err)
	l.KeepOnFailure(disk)
	for _, name := range names {
		n := l.Node(name)
		n.Memory, n.Disks = 384, []string{disk}
		s.Nodes = append(s.Nodes, n)
	}
	s.must(s.Form(t.Context()))
	first := s.Nodes[0]
	s.installPrograms()
	s.run(first, fmt.Sprintf("mkfs.gfs2 -q -O -K -p lock_dlm -t lab:shared -j %d -J 8 -r 32 /dev/ubdb", len(names)))
	s.must(s.Configure(t.Context(), first, s.fencing()+configuration))
	s.mounted(first)
	s.run(first, "cd "+mountPoint+" && mkdir files && printf %010d 0 > counter && sync")
	for _, n := range s.Nodes {
		s.employ(n)
	}
	s.progress(s.Nodes...)
	return s
}

// installPrograms gives all nodes the programs of inside_test.go.
func (s site) installPrograms() {
	self, err := os.Executable()
	s.must(err)
	there, err := s.Lab.Put(self)
	s.must(err)
	s.run(s.Nodes[0], "ln -s "+there+" /lab/bin/"+insideName)
}

// act is a fault, with what must come of it. All nodes write before and after it.
type act struct {
	name string
	// fencings is how many nodes may be switched off.
	fencings int
	play     func(site)
}

// play plays the acts, and then checks the file system.
func (s site) play(acts ...act) {
	for _, a := range acts {
		if !s.Lab.Act(s.T, a.name, func(t *testing.T) {
			s, before := site{t, s.Cluster}, s.fenced()
			began := time.Now()
			s.Lab.Recovered()
			a.play(s)
			s.progress(s.Nodes...)
			// A DC that has fenced itself could not record that, so the next one does it again.
			switch fenced := slices.Compact(s.fenced()[len(before):]); {
			case len(fenced) < a.fencings:
				t.Errorf("%d nodes must be fenced, and these were: %v", a.fencings, fenced)
			case len(fenced) > a.fencings:
				s.Lab.Missed(began, "needless fencing: %d nodes must be fenced, and these were: %v", a.fencings, fenced)
			}
		}) {
			return
		}
	}
	stored, drawn := s.printed("stored", s.Nodes...), s.printed("drawn", s.Nodes...)
	s.run(s.Nodes[0], "crm -w resource stop everywhere && crm -w resource start everywhere") // nothing comes from a cache
	s.intact(s.Nodes[0])
	if slices.Sort(drawn); len(slices.Compact(slices.Clone(drawn))) != len(drawn) {
		lab.Broken(s, fmt.Sprintf("a number was drawn twice under a POSIX lock: %v", drawn))
	}
	s.run(s.Nodes[0], "crm -w resource stop everywhere")
	if err := checkDisk(s.Nodes[0].Disks[0], s.fenced() != nil); err != nil {
		lab.Broken(s, err)
		return
	}
	s.run(s.Nodes[0], "crm -w resource start everywhere")
	s.intact(s.Nodes[0])
	s.Logf("checked %d records and %d numbers", len(stored), len(drawn))
}

// intact reads all files that were stored so far.
func (s site) intact(on *lab.Node) {
	s.Helper()
	if _, err := on.Feed(s.Context(), strings.Join(s.printed("stored", s.Nodes...), "\n"), insideName, "read"); err != nil {
		s.Lab.GiveUp(s.T, "reading the files back: %.2000v", lab.Damage(err))
	}
}

// fenced lists the nodes that the switch has switched off.
func (s site) fenced() (names []string) {
	for _, call := range s.Lab.Switch.Calls("off") {
		if call.Code == 0 {
			names = append(names, call.Plug)
		}
	}
	return names
}

// printed returns what the writers have printed after a word. Their log is outside the node, so a power cut loses nothing of it.
func (s site) printed(word string, nodes ...*lab.Node) (all []string) {
	for _, n := range nodes {
		for line := range strings.Lines(n.Log("write.log") + n.Log("count.log")) {
			if rest, ok := strings.CutPrefix(line, word+" "); ok && strings.HasSuffix(rest, "\n") {
				all = append(all, strings.TrimSpace(rest))
			}
		}
	}
	return all
}

// employ starts a node's writers, once it has the file system.
func (s site) employ(n *lab.Node) {
	s.Helper()
	s.mounted(n)
	s.spawn(n, "write.log", "write", n.Name)
	s.spawn(n, "count.log", "count")
}

// doom makes nodes that are about to die stop creating files. They still allocate blocks, add names to the shared directory and sync,
// so a journal that is not replayed still shows. The other nodes go on creating.
//
// Linux 6.1 allocates an inode's block in one transaction and writes the inode in the next. A death between the two leaks the block,
// also without Systole (TestKernelLeaksInodes). That is likely in deathDuringRecovery, where a creation waits there for a lock until its
// node is fenced. checkDisk cannot excuse the leak, because a lost write would look the same.
func (s site) doom(nodes ...*lab.Node) {
	s.Helper()
	for _, n := range nodes {
		n.ExpectFencing()
		before := len(s.printed("appended", n))
		s.run(n, "test ! -e "+doomedMark+" && touch "+doomedMark)
		s.eventually(n.Name+" only appends", func() bool { return len(s.printed("appended", n)) > before })
	}
}

func (s site) spawn(n *lab.Node, log string, args ...string) (pid int) {
	s.Helper()
	pid, err := n.Spawn(s.Context(), log, append([]string{insideName}, args...)...)
	s.must(err)
	return pid
}

// progress waits until the nodes have stored further files and drawn further numbers.
func (s site) progress(nodes ...*lab.Node) {
	s.Helper()
	for _, word := range []string{"stored", "drawn"} {
		before := map[*lab.Node]int{}
		for _, n := range nodes {
			before[n] = len(s.printed(word, n))
		}
		for _, n := range nodes {
			s.eventually(n.Name+" has "+word+" more", func() bool { return len(s.printed(word, n)) > before[n]+1 })
		}
	}
}

func (s site) mounted(n *lab.Node) {
	s.Helper()
	s.eventually(n.Name+" has mounted", func() bool { return s.mount(n) != "" })
}

// mount is the line in a node's table of mounts.
func (s site) mount(n *lab.Node) string {
	return s.run(n, "grep ' - gfs2 ' /proc/self/mountinfo || true")
}

// members is the number of nodes in a kernel's lockspace.
func (s site) members(n *lab.Node) int {
	return len(strings.Fields(s.run(n, "echo /sys/kernel/config/dlm/cluster/spaces/shared/nodes/*")))
}

// recovery is how soon the others are to write again after the loss of a node.
const recovery = 15 * time.Second

// recovered waits until the others have dropped a node and write again, and then brings it back.
func (s site) recovered(lost *lab.Node, since time.Time) {
	s.Helper()
	others := s.Others(lost)
	s.eventually(lost.Name+" is dropped", func() bool { return s.members(others[0]) == len(others) })
	if lost.Running() {
		lab.Broken(s, lost.Name+" was dropped while it had power")
	}
	s.progress(others...)
	s.Logf("the others write again %.1f s after the fault; detect-within is %v", time.Since(since).Seconds(), s.DetectWithin)
	s.Lab.Outage("loss of "+lost.Name, since, time.Since(since), s.Target(recovery))
	s.intact(others[0])
	s.must(s.Return(s.Context(), lost, others[0]))
	s.employ(lost)
}

func (s site) eventually(what string, is func() bool) {
	s.Helper()
	ctx, cancel := s.Lab.Within(s.Context(), waitTimeout)
	defer cancel()
	if !waittest.Until(ctx, 300*time.Millisecond, is) {
		s.Lab.GiveUp(s.T, "%s: %v\n%s", what, context.Cause(ctx), s.describe())
	}
}

// describe shows what each node thinks.
func (s site) describe() (text string) {
	for _, n := range s.Nodes {
		ctx, cancel := s.Lab.Within(context.Background(), 20*time.Second)
		out, err := n.Shell(ctx, "grep . /sys/kernel/dlm/*/recover_* /sys/fs/gfs2/*/lock_module/block; dmesg | tail -20; cibadmin -Ql | grep '<lockspaces'; crm status")
		text += fmt.Sprintf("%s (%.100v):\n%s", n.Name, err, out)
		cancel()
	}
	return text
}

func (s site) run(n *lab.Node, script string) string {
	s.Helper()
	ctx, cancel := s.Lab.Within(s.Context(), 2*waitTimeout)
	defer cancel()
	out, err := n.Shell(ctx, script)
	if err != nil {
		s.Lab.GiveUp(s.T, "%v\n%s", err, s.describe())
	}
	return strings.TrimSpace(out)
}

func (s site) must(err error) {
	s.Helper()
	if err != nil {
		s.Lab.GiveUp(s.T, "%v\n%s", err, s.describe())
	}
}
