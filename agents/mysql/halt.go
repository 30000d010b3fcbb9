package mysql

import (
	"context"
	"fmt"
	"slices"

	"systole/agents/internal/ocferr"
	"systole/agents/nofollow"
)

// This file decides about replication that has stopped. The agent starts it again only where that helps: not after an SQL error,
// and not against an administrator.

// followingFile names the server process and the promotion for which the agent has last seen replication running.
func (s server) followingFile() string { return s.pidfile + ".following" }

func (s server) following(primary Note) string {
	p, _ := s.running()
	return fmt.Sprintln(p.PID, primary.Term, primary.Nonce)
}

func (s server) hasFollowed(primary Note) bool {
	text, _ := nofollow.ReadFile(s.followingFile())
	return string(text) == s.following(primary)
}

func (s server) noteFollowing(primary Note) {
	if !s.hasFollowed(primary) {
		_ = nofollow.Replace(s.followingFile(), []byte(s.following(primary)), 0o600) // without it, stopped threads are started
	}
}

// forgetFollowing is for when the agent itself leaves a thread stopped.
func (s server) forgetFollowing() {
	_ = nofollow.Remove(s.followingFile()) // with it, the stopped thread is reported
}

// passingErrors are those of applying that a new attempt may cure: a full disk, a lock, a killed thread, a damaged relay log, and
// a stray transaction that has been removed.
var passingErrors = []string{"3", "1021", "1026", "1114", "1205", "1213", "1317", "1927", "1594", "13121", outOfOrder}

// halt says why replication is left stopped; nil if it is to be set up again.
func (now replication) halt(d dialect, rebuilding string) error {
	switch {
	case now.applyError != "" && !now.applying && !slices.Contains(passingErrors, now.applyErrno):
		return ocferr.Lastingf("replication has stopped at an error (%s); repair the data and run %q, or %s", withoutQuery(now.applyError), startReplica[d], rebuilding)
	case now.applyError != "", now.fetchError != "":
		return nil
	}
	return ocferr.Lastingf("an administrator or a backup has stopped replication; run %q to continue", startReplica[d])
}

// standStill gives up the membership of a halted replica that may discard its backlog. It returns why.
func (r *replica) standStill(ctx context.Context, c *session, now replication, notes map[string]Note, why error) error {
	if now.fetching || now.applying {
		return why
	}
	return ocferr.Warnings(why, r.withdraw(ctx, c, notes, false))
}
