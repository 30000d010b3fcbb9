package mysql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"systole/agents/nofollow"
)

// This file proves that a replica still has its backlog. RESET SLAVE, CHANGE MASTER and MariaDB's START SLAVE discard it without a
// trace, but only while all threads of replication are stopped. So it is intact if one thread has lived from each look to the next.
// That unbroken chain is the custody of the backlog.

// threadSet is the threads of replication at one moment, each as "process/thread".
type threadSet []string

// succeed tells whether the backlog that earlier threads had is still there. Without any, there was none.
func (now threadSet) succeed(earlier threadSet) bool {
	return len(earlier) == 0 || slices.ContainsFunc(now, func(thread string) bool { return slices.Contains(earlier, thread) })
}

func (now threadSet) String() string { return strings.Join(now, " ") }

func (s server) replicationThreads(ctx context.Context, c *session) (now threadSet, err error) {
	p, _ := s.running()
	threads, err := c.rows(ctx, "SELECT id AS id FROM information_schema.processlist WHERE "+replicaThreads[c.dialect]+" ORDER BY id")
	for _, thread := range threads {
		now = append(now, fmt.Sprintf("%d/%s", p.PID, thread["id"]))
	}
	return now, err
}

func (s server) custodyFile() string { return s.pidfile + ".custody" }

func (s server) recordCustody(now threadSet) error {
	return nofollow.Replace(s.custodyFile(), []byte(now.String()), 0o600)
}

// endCustody is for a server that has no backlog and fetches nothing.
func (s server) endCustody() error { return removeIfThere(s.custodyFile()) }

func (s server) custody(ctx context.Context, c *session) (recorded, now threadSet, err error) {
	text, err := nofollow.ReadFile(s.custodyFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	now, err = s.replicationThreads(ctx, c)
	return strings.Fields(string(text)), now, err
}

// checkCustody makes a replica that may have discarded its backlog catch up again before it counts as complete.
func (r *replica) checkCustody(ctx context.Context, c *session) error {
	recorded, now, err := r.custody(ctx, c)
	if err != nil || slices.Equal(recorded, now) {
		return err
	}
	if !now.succeed(recorded) {
		if err := r.retract(ctx); err != nil {
			return err
		}
	}
	if err := r.recordCustody(now); err != nil { // an older record only proves less
		r.log.Info("cannot record the threads of replication", "err", err)
	}
	return nil
}

// retract takes back this replica's word that it lacks nothing. It stays a member, so no commit has to wait.
func (r *replica) retract(ctx context.Context) error {
	notes, _, err := r.notes(ctx)
	own := notes[r.op.Node]
	if own.Role != RoleReplica || own.State != StateIn {
		return err
	}
	r.log.Warn("this replica cannot take over until it has caught up again, because its replication was stopped, which may have discarded acknowledged writes")
	own.State = StateAcking
	return r.keep(ctx, own)
}

// vouch tells whether this replica's word still stands. A monitor may run meanwhile, so it reads in the reverse order of checkCustody's writes.
func (r *replica) vouch(ctx context.Context) (bool, error) {
	c := r.local()
	defer c.Close()
	recorded, now, err := r.custody(ctx, c)
	if err != nil {
		return false, err
	}
	notes, _, err := r.notes(ctx)
	return now.succeed(recorded) && notes[r.op.Node].State == StateIn, err
}

// vouched returns the notes without the word of those other members that do not repeat it now.
func (r *replica) vouched(ctx context.Context, instances []Instance, notes map[string]Note) map[string]Note {
	_, last, _ := Latest(notes)
	notes = maps.Clone(notes)
	for _, i := range instances {
		if i.Node != r.op.Node && last.relies(i.Node, notes) && !r.vouches(ctx, i.Node) {
			its := notes[i.Node]
			its.State = StateAcking
			notes[i.Node] = its
		}
	}
	return notes
}

// vouches has to trust the note where there is no daemon, or one of release 1.1.0 or earlier.
func (r *replica) vouches(ctx context.Context, node string) bool {
	if r.daemon == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	stands, err := askDaemon[bool](ctx, r, node, Request{Task: taskVouch})
	if err != nil {
		r.log.Info("cannot ask a replica whether it still has all that it acknowledged", "peer", node, "err", err)
	}
	return stands || errors.Is(err, errors.ErrUnsupported)
}
