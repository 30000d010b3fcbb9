package scenario

import (
	"context"
	"errors"
	"os"
	"regexp"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/labcluster"
)

// Fault is one fault, or one planned change, while the editor writes.
type Fault struct {
	Name string
	Harm func(context.Context) error
	// Repair repairs what the cluster cannot, for example it switches a machine on. It may be nil. Afterwards the
	// story waits until the whole site works again.
	Repair func(context.Context) error
	Targets
}

// Targets are the longest expected outages for readers and writers, with the default of detect-within. 0 means no
// target. They are scaled to this computer, and [lab.Judge.Outage] judges the measured outages by them.
type Targets struct{ Reads, Writes time.Duration }

// afterRideOut are the targets for a machine that falls silent, but keeps its power.
func (t Targets) afterRideOut() Targets {
	if t.Writes > 0 {
		t.Writes += labcluster.RideOut
	}
	return t
}

// settle is how long after a fault a client notices that its connection hangs.
const settle = 4 * time.Second

// faultTime is how long a fault and the end of the story take together. If there is less time left, no further fault begins.
const faultTime = 90 * time.Second

// onlyEnv is a regular expression. If it is set, only faults whose names match are tested.
const onlyEnv = "SYSTOLE_LAB_ONLY"

// Play injects a fault and waits until readers and writers can go on. Then it repairs the rest, waits until the
// whole site works again, and meanwhile checks that no data was lost.
func (s *Story) Play(f Fault) {
	s.Helper()
	if only := os.Getenv(onlyEnv); only != "" && !regexp.MustCompile(only).MatchString(f.Name) {
		return
	}
	if !s.Lab.TimeFor(s.T, f.Name, faultTime) {
		return
	}
	s.Lab.Recovered()
	began := time.Now()
	_, _, _, before := s.Diary.Counts()
	ctx, cancel := s.waitContext()
	defer cancel()
	s.Must(f.Name, f.Harm(ctx))
	later := time.Now().Add(s.Lab.Long(settle))
	s.Eventually(f.Name+": reading and writing go on", func(context.Context) bool {
		return s.Diary.Comments.Since(later) > 5 && s.Diary.Posts.Since(later) > 0 && s.Diary.Visits.Since(later) > 5
	})
	back := time.Now()
	s.Logf("%s, what the cluster did:\n%s", f.Name, s.Steps(began))
	ctx, cancel = s.waitContext()
	defer cancel()
	reading := make(chan error, 1)
	go func() { reading <- s.Diary.VerifyNew(ctx) }() // readers do not wait for the repair
	var err error
	if f.Repair != nil {
		err = f.Repair(ctx)
	}
	if err == nil {
		err = s.Whole(ctx)
	}
	now := time.Now()
	read := <-reading
	s.Must(f.Name+", repair and reading back", errors.Join(err, read))
	s.Lab.Recovered()
	_, _, _, after := s.Diary.Counts()
	r := row{f.Name, s.Diary.Visits.Outage(began, now), s.Diary.Comments.Outage(began, now), s.Diary.LongestWait(began),
		after - before, Targets{s.Target(f.Reads), s.Target(f.Writes)}}
	s.rows = append(s.rows, r)
	from, to := s.Diary.Comments.Gap(began, now)
	s.Logf("%6.1f s  %-44s reads %5.2f s  writes %5.2f s, from %.2f s to %.2f s  unsure %d  (back after %.0f s, whole %.0f s, read back %.0f s)", time.Since(s.began).Seconds(),
		r.name, r.reads.Seconds(), r.writes.Seconds(), from.Sub(began).Seconds(), to.Sub(began).Seconds(), r.unsure, back.Sub(began).Seconds(), now.Sub(began).Seconds(), time.Since(began).Seconds())
	if f.Writes > 0 && r.writes > f.Writes {
		s.Logf("%s, the requests during the writers' outage:\n%s", f.Name, s.Diary.Timeline(began, from, to))
	}
	s.Lab.Outage(f.Name+", readers", began, r.reads, r.target.Reads)
	s.Lab.Outage(f.Name+", writers", began, r.writes, r.target.Writes)
	s.compare(f.Name)
}

// PowerCut cuts a machine's power, and switches it on again when the site works without it.
func (s *Story) PowerCut(role string, n *lab.Node, t Targets) Fault {
	return s.off("power cut, "+role, n, n.PowerCut, t)
}

// off is a fault after which the cluster fences the machine. The machine is switched on again when the site works without it.
func (s *Story) off(name string, n *lab.Node, harm func(), t Targets) Fault {
	return Fault{name, func(context.Context) error { s.Take(n); harm(); return nil },
		func(context.Context) error { s.Give(n); return nil }, t}
}

// CableCut disconnects a machine from the network. The cluster then fences it.
func (s *Story) CableCut(role string, n *lab.Node, t Targets) Fault {
	return s.off("network cut, "+role, n, n.PullCable, t.afterRideOut())
}

// Freeze stops a machine's kernel. The cluster then fences it.
func (s *Story) Freeze(role string, n *lab.Node, t Targets) Fault {
	return s.off("frozen, "+role, n, func() { s.Must("freeze", n.Freeze()) }, t.afterRideOut())
}

// LinkCut separates two machines, both of which the clients still reach. One of them then fences the other.
func (s *Story) LinkCut(a, b *lab.Node, t Targets) Fault {
	return Fault{"cut link between the machines", func(context.Context) error { s.Take(a); s.Take(b); a.CutTo(b); b.CutTo(a); return nil },
		func(context.Context) error { s.Give(a); s.Give(b); return nil }, t.afterRideOut()}
}

// Kill kills a program. The cluster must start it again, on the same machine or another one.
func (s *Story) Kill(role string, n *lab.Node, program string, t Targets, or ...*lab.Node) Fault {
	return s.Shell(program+" killed, "+role, n, "pkill -KILL -x "+program, "pgrep -x "+program+" >/run/null", t, or...)
}

// Shell runs the script harm on a machine, and waits until the script repaired succeeds there or on one of the
// other machines.
func (s *Story) Shell(name string, n *lab.Node, harm, repaired string, t Targets, or ...*lab.Node) Fault {
	run := func(ctx context.Context, n *lab.Node, script string) error {
		ctx, cancel := context.WithTimeout(ctx, s.Lab.Long(30*time.Second))
		defer cancel()
		_, err := n.Shell(ctx, script)
		return err
	}
	return Fault{name, func(ctx context.Context) error { return run(ctx, n, harm) }, func(ctx context.Context) error {
		return await(ctx, func(ctx context.Context) error {
			err := run(ctx, n, repaired)
			for _, o := range or {
				if err != nil {
					err = run(ctx, o, repaired)
				}
			}
			return err
		})
	}, t}
}

// Standby puts a machine on standby, and back online.
func (s *Story) Standby(n *lab.Node, t Targets) Fault {
	set := func(to string) func(context.Context) error {
		return func(ctx context.Context) error {
			return await(ctx, func(ctx context.Context) error {
				_, err := s.anyNode().Run(ctx, "crm", "-w", "node", to, n.Name)
				return err
			})
		}
	}
	return Fault{"planned standby, " + n.Name, set("standby"), set("online"), t}
}

// ColdStart cuts the power of all machines, and switches all on again.
func (s *Story) ColdStart(t Targets) Fault {
	return Fault{"power loss of the whole site, cold start", func(ctx context.Context) error {
		for _, n := range s.Nodes {
			n.PowerCut()
		}
		if err := s.Lab.Boot(ctx); err != nil {
			return err
		}
		return s.Each(s.Nodes, func(n *lab.Node) error { return s.StartDaemon(ctx, n) })
	}, nil, t}
}
