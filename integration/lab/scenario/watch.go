package scenario

import (
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"time"

	"systole/integration/lab"
)

// Service says how to see that a service runs on a machine: a file in /proc then has a certain line.
type Service struct {
	Name string
	File string         // below /proc; it may be a shell pattern
	Line *regexp.Regexp // matches a line of the file while the service runs; grep -E must understand it too
}

// Mounted finds a file system that is mounted at a directory.
func Mounted(at string) Service {
	return Service{"file system " + at, "/proc/mounts", regexp.MustCompile(" " + regexp.QuoteMeta(at) + " ")}
}

// Process finds a running program by its name.
func Process(name string) Service {
	return Service{name, "/proc/[0-9]*/comm", regexp.MustCompile("^" + regexp.QuoteMeta(name) + "$")}
}

// NFSServer finds the kernel's NFS server while it has threads.
func NFSServer() Service {
	return Service{"NFS server", "/proc/fs/nfsd/threads", regexp.MustCompile("^[1-9][0-9]*$")}
}

// Primary finds the machine where DRBD is primary.
func Primary() Service {
	return Service{"primary side of the disk", "/proc/drbd", regexp.MustCompile("ro:Primary")}
}

// Address finds an address for which the machine answers.
func Address(a netip.Addr) Service {
	return Service{"address " + a.String(), "/proc/net/fib_trie", regexp.MustCompile("-- " + regexp.QuoteMeta(a.String()) + "$")}
}

// The times between checks are long, to leave the processors to the site: an ARP request wakes all machines, and
// a look at a machine starts programs in it.
const (
	askEvery      = 80 * time.Millisecond
	sampleEvery   = 2 * time.Second
	sampleTimeout = 10 * time.Second
)

// watch records which machines answer for the addresses, and what runs on the Candidates, until ctx is done.
func (s *Story) watch(ctx context.Context) {
	for _, a := range append([]netip.Addr{s.Address}, s.Inner...) {
		w := s.Lab.Wire(a)
		w.Every(s.Lab.Long(askEvery))
		if a == s.Address {
			w.OnlyARP() // other packets do not count: real servers rightly send from this address
		}
		s.wires = append(s.wires, w)
		s.watchers.Go(func() {
			if err := w.Run(ctx); err != nil {
				s.Error(err)
			}
		})
	}
	script := sampleScript(s.Services)
	for _, n := range s.Candidates {
		log := &nodeSamples{node: n.Name}
		s.logs = append(s.logs, log)
		s.watchers.Go(func() {
			for ctx.Err() == nil {
				log.add(s.sampleNode(ctx, n, script))
				select {
				case <-ctx.Done():
				case <-time.After(s.Lab.Long(sampleEvery)):
				}
			}
		})
	}
}

// sampleScript returns a shell script. It prints all lines of the services' files that may match.
func sampleScript(services []Service) string {
	var lines, files []string
	for _, v := range services {
		lines = append(lines, v.Line.String())
		files = append(files, v.File)
	}
	return fmt.Sprintf("grep -shE -e '%s' %s; true", strings.Join(lines, "|"), strings.Join(files, " "))
}

func (s *Story) sampleNode(ctx context.Context, n *lab.Node, script string) nodeSample {
	ctx, cancel := context.WithTimeout(ctx, s.Lab.Long(sampleTimeout))
	defer cancel()
	seen := nodeSample{from: time.Now()}
	out, err := n.Shell(ctx, script)
	seen.to = time.Now()
	if err != nil {
		return seen
	}
	seen.running = map[string]bool{}
	for line := range strings.Lines(out) {
		for _, v := range s.Services {
			if v.Line.MatchString(strings.TrimRight(line, "\n")) {
				seen.running[v.Name] = true
			}
		}
	}
	return seen
}

// nodeSample is what ran on a machine at some moment between from and to. running is nil if the machine
// did not answer.
type nodeSample struct {
	from, to time.Time
	running  map[string]bool
}

// nodeSamples are the samples of one machine, in the order of time.
type nodeSamples struct {
	node string
	all  []nodeSample
}

func (l *nodeSamples) add(s nodeSample) { l.all = append(l.all, s) }

// overlap finds services that ran on two machines at the same time. A look takes some time, and a service may move
// meanwhile. So a service counts only if it was here in two looks in a row, and there in a look
// that began and ended between them.
func overlap(here, there *nodeSamples) (found []string) {
	for i := 1; i < len(here.all); i++ {
		p, q := here.all[i-1], here.all[i]
		for _, x := range there.all {
			if x.from.Before(p.to) || x.to.After(q.from) {
				continue
			}
			for what := range x.running {
				if p.running[what] && q.running[what] {
					found = append(found, fmt.Sprintf("%s: %s runs on %s and on %s", x.from.UTC().Format("15:04:05.000"), what, here.node, there.node))
				}
			}
		}
	}
	return found
}

// twice returns all services that were seen on two machines at the same time.
func (s *Story) twice() (found []string) {
	for _, w := range s.wires {
		for _, v := range w.Violations() {
			found = append(found, "on the wire: "+v)
		}
	}
	for _, here := range s.logs {
		for _, there := range s.logs {
			if here != there {
				found = append(found, overlap(here, there)...)
			}
		}
	}
	return found
}
