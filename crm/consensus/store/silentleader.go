package store

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/lease"
)

// This file speeds up elections: it prompts raft as soon as the leader's heartbeats are overdue, and staggers candidates.

// checkLeader makes raft act if its leader is silent, and returns after how long to check again. Raft's own timer
// may notice a silent leader only after twice the heartbeat time-out. While messages of the leader come, no timer is
// needed: Renew notices when none has come for a beat.
func (s *Store) checkLeader() (again time.Duration) {
	hb := s.leaderTimeout()
	if _, id := s.raft.LeaderWithID(); s.raft.State() != raft.Follower || id == "" {
		return leadershipPollInterval
	}
	switch silent := time.Since(s.raft.LastContact()); {
	case silent >= hb+time.Millisecond:
		s.wakeRaft()
		return hb / 2
	case silent < s.twoBeats():
		s.extendRaftTimeouts(hb)
		return leadershipPollInterval
	default:
		return hb + time.Millisecond - silent
	}
}

// leaderTimeout is how long a leader may be silent before it is replaced. It is at least as long as this voter's promise to it,
// because nobody can be elected before.
func (s *Store) leaderTimeout() time.Duration {
	s.gate.mu.Lock()
	promise := s.gate.voter.Promise(s.cfg.Clock())
	s.gate.mu.Unlock()
	if hb := s.cfg.Timing.Heartbeat; promise <= hb+lease.Grain {
		return hb
	}
	return promise
}

// extendRaftTimeouts makes raft's heartbeat and election time-outs longer, if they are shorter than hb.
func (s *Store) extendRaftTimeouts(hb time.Duration) {
	c := s.raft.ReloadableConfig()
	if c.HeartbeatTimeout >= hb {
		return
	}
	c.HeartbeatTimeout, c.ElectionTimeout = hb, hb
	if err := s.raft.ReloadConfig(c); err != nil {
		s.log.Debug("raft did not accept longer timeouts", "err", err)
	}
}

// wakeRaft makes raft do at once what it otherwise does at its next timer: a follower checks whether its leader
// is silent, a leader sends heartbeats. For this it changes the heartbeat time-out a little and back again.
func (s *Store) wakeRaft() {
	hb := s.cfg.Timing.Heartbeat
	short := s.raft.ReloadableConfig()
	short.HeartbeatTimeout, short.ElectionTimeout = hb, hb
	long := short
	long.HeartbeatTimeout += time.Microsecond
	long.ElectionTimeout += time.Microsecond
	if err := s.raft.ReloadConfig(long); err == nil {
		s.raft.ReloadConfig(short)
	}
}

// campaignDelay is how long this node waits before it becomes a candidate, so that not all voters ask at the same moment. They
// take turns by raft id, without the lost leader.
func (s *Store) campaignDelay() time.Duration {
	lost, _ := s.gate.currentPromise()
	voters := slices.DeleteFunc(s.voterIDs(), func(id string) bool { return id == lost })
	slices.Sort(voters)
	rank := max(0, slices.Index(voters, string(s.id)))
	return s.cfg.Timing.Turn(rank)
}
