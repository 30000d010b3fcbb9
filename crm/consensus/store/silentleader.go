package store

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/lease"
)

// This file speeds up elections: it prompts raft as soon as the leader's heartbeats are overdue, and staggers candidates.

// checkLeader makes raft start an election if the leader has been silent for too long, and returns when to check again. Raft's
// own timer may take twice the heartbeat time-out. While the leader is heard, rare checks suffice, because Renew triggers more.
func (s *Store) checkLeader() (again time.Duration) {
	timeout := s.leaderTimeout()
	if _, id := s.raft.LeaderWithID(); s.raft.State() != raft.Follower || id == "" {
		return leadershipPollInterval
	}
	switch silent := time.Since(s.raft.LastContact()); {
	case silent >= timeout+time.Millisecond:
		s.wakeRaft()
		return timeout / 2
	case silent < s.twoBeats():
		s.extendRaftTimeouts(timeout)
		return leadershipPollInterval
	default:
		return timeout + time.Millisecond - silent
	}
}

// leaderTimeout is how long a leader may be silent before it is replaced. It is at least as long as this voter's promise not to
// vote against that leader, because no election can succeed before such promises have expired.
func (s *Store) leaderTimeout() time.Duration {
	s.gate.mu.Lock()
	promise := s.gate.voter.Promise(s.cfg.Clock())
	s.gate.mu.Unlock()
	if timeout := s.cfg.Timing.Heartbeat; promise <= timeout+lease.Grain {
		return timeout
	}
	return promise
}

// extendRaftTimeouts makes raft's heartbeat and election time-outs longer, if they are shorter than timeout.
func (s *Store) extendRaftTimeouts(timeout time.Duration) {
	c := s.raft.ReloadableConfig()
	if c.HeartbeatTimeout >= timeout {
		return
	}
	c.HeartbeatTimeout, c.ElectionTimeout = timeout, timeout
	if err := s.raft.ReloadConfig(c); err != nil {
		s.log.Debug("raft did not accept longer timeouts", "err", err)
	}
}

// wakeRaft makes raft do at once what it otherwise does at its next timer: a follower checks whether its leader
// is silent, a leader sends heartbeats. For this it changes the heartbeat time-out a little and back again.
func (s *Store) wakeRaft() {
	timeout := s.cfg.Timing.Heartbeat
	short := s.raft.ReloadableConfig()
	short.HeartbeatTimeout, short.ElectionTimeout = timeout, timeout
	long := short
	long.HeartbeatTimeout += time.Microsecond
	long.ElectionTimeout += time.Microsecond
	if err := s.raft.ReloadConfig(long); err == nil {
		s.raft.ReloadConfig(short)
	}
}

// campaignDelay is how long this node waits before it becomes a candidate, so that not all voters ask at the same moment. The
// voters, except for the lost leader, take turns in the order of their raft ids.
func (s *Store) campaignDelay() time.Duration {
	lost, _ := s.gate.currentPromise()
	voters := slices.DeleteFunc(s.voterIDs(), func(id string) bool { return id == lost })
	slices.Sort(voters)
	rank := max(0, slices.Index(voters, string(s.id)))
	return s.cfg.Timing.Turn(rank)
}
