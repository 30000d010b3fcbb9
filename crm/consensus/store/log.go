package store

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// This file passes raft's log lines to the daemon's log, and suppresses repeated ones.

// raftLogger writes raft's log lines to the daemon's log, each one level lower. What raft calls information is
// of no use to an administrator; the store itself logs elections.
func raftLogger(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Output: io.Discard, Level: hclog.Off})
	l.RegisterSink(&sink{log: log.With("part", "raft"), seen: make(map[string]occurrence)})
	return l
}

// Raft repeats its message about a dead peer every few seconds. A message is logged if it has not occurred for
// quietAfter, and then again every remindAfter.
const (
	quietAfter  = time.Minute
	remindAfter = time.Hour
)

type sink struct {
	log  *slog.Logger
	mu   sync.Mutex
	seen map[string]occurrence // by message and peer; raft has about a hundred messages
}

type occurrence struct{ last, logged time.Time }

// shouldLog records an occurrence of a message, and reports whether to log it.
func (s *sink) shouldLog(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, was := time.Now(), s.seen[key]
	due := now.Sub(was.last) >= quietAfter || now.Sub(was.logged) >= remindAfter
	was.last = now
	if due {
		was.logged = now
	}
	s.seen[key] = was
	return due
}

// Accept implements hclog.SinkAdapter.
func (s *sink) Accept(name string, level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	switch level {
	case hclog.Warn:
		to = slog.LevelInfo
	case hclog.Error:
		to = slog.LevelWarn
	}
	if !s.log.Enabled(context.Background(), to) {
		return
	}
	key := msg
	for i, a := range args {
		switch a := a.(type) {
		case hclog.Format:
			if len(a) > 0 {
				args[i] = fmt.Sprintf(fmt.Sprint(a[0]), a[1:]...)
			}
		case raft.Server:
			args[i], key = string(a.ID), key+" "+string(a.ID)
		case raft.ServerID:
			key += " " + string(a)
		case raft.ServerAddress:
			args[i], key = plainAddress(a), key+" "+string(a)
		}
		if i%2 == 0 && a == slog.TimeKey { // raft's value is how long a peer has been silent; the key "time" is already the time of the line
			args[i] = "silent"
		}
	}
	if to == slog.LevelDebug || s.shouldLog(key) {
		s.log.Log(context.Background(), to, msg, args...)
	}
}
