package role

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/session"
	"systole/agents/support/nofollow"
)

// runFiles are small files beside the pid file, in which one operation leaves the state of replication for the next.
type runFiles struct{ server *dbserver.Server }

// drainedFile holds the position of a replica that had applied all received transactions when it stopped. A boot removes it.
func (f runFiles) drainedFile() string { return f.server.PIDFile + ".drained" }

// wasDrained reports whether the last stop left no backlog, and returns the position then. It deletes that record.
func (f runFiles) wasDrained() (gtid.Position, bool) {
	text, unread := nofollow.ReadFile(f.drainedFile())
	at, unparsed := gtid.ParsePosition(string(text))
	return at, errors.Join(unread, unparsed, os.Remove(f.drainedFile())) == nil
}

// replicationThreads returns the ids of the replica's running I/O and SQL threads.
func (f runFiles) replicationThreads(ctx context.Context, c *session.Session) (now threadSet, err error) {
	p, _ := f.server.Process()
	threads, err := c.Rows(ctx, "SELECT id AS id FROM information_schema.processlist WHERE "+dialect.ReplicaThreads[c.Dialect]+" ORDER BY id")
	for _, thread := range threads {
		now = append(now, fmt.Sprintf("%d/%s", p.PID, thread["id"]))
	}
	return now, err
}

// custodyFile lists the replication threads at the last check. If one still runs, no received transaction was discarded since.
func (f runFiles) custodyFile() string { return f.server.PIDFile + ".custody" }

func (f runFiles) recordCustody(now threadSet) error {
	return nofollow.Replace(f.custodyFile(), []byte(now.String()), 0o600)
}

// endCustody deletes the custodyFile. Call it only for a server that has applied all it received, and fetches nothing.
func (f runFiles) endCustody() error { return disk.RemoveIfThere(f.custodyFile()) }

// custody returns the threads in the custodyFile, and those that run now.
func (f runFiles) custody(ctx context.Context, c *session.Session) (recorded, now threadSet, err error) {
	text, err := nofollow.ReadFile(f.custodyFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	now, err = f.replicationThreads(ctx, c)
	return strings.Fields(string(text)), now, err
}

// followingFile names the server process and the promotion for which the agent has last seen replication running.
func (f runFiles) followingFile() string { return f.server.PIDFile + ".following" }

func (f runFiles) following(primary lineage.Note) string {
	p, _ := f.server.Process()
	return fmt.Sprintln(p.PID, primary.Term, primary.Nonce)
}

func (f runFiles) hasFollowed(primary lineage.Note) bool {
	text, _ := nofollow.ReadFile(f.followingFile())
	return string(text) == f.following(primary)
}

func (f runFiles) noteFollowing(primary lineage.Note) {
	if !f.hasFollowed(primary) {
		_ = nofollow.Replace(f.followingFile(), []byte(f.following(primary)), 0o600) // on error, the agent restarts stopped threads
	}
}

// forgetFollowing deletes the followingFile, so that a thread which the agent stops is not blamed on an administrator.
func (f runFiles) forgetFollowing() {
	_ = nofollow.Remove(f.followingFile()) // on error, the stopped thread is reported as a warning
}

// monitorRequestFile is created to ask for a monitor: the agent's Watch sees the file, removes it, and triggers one.
func (f runFiles) monitorRequestFile() string { return f.server.PIDFile + ".news" }
