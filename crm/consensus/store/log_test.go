package store

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Raft logs a silent peer under a name that every line has already: readers would take
// the one for the other.
func TestRaftLineHasOneTime(t *testing.T) {
	var b bytes.Buffer
	raftLogger(slog.New(slog.NewJSONHandler(&b, nil))).Warn("failed to contact", "server-id", "b", "time", time.Second)
	var line struct {
		Time   time.Time
		Silent time.Duration
	}
	if err := json.Unmarshal(b.Bytes(), &line); err != nil || line.Time.IsZero() || line.Silent != time.Second {
		t.Errorf("%s: %+v, %v", b.Bytes(), line, err)
	}
}

// A peer that is off is logged when that begins, by its name.
func TestRaftDoesNotRepeatItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b strings.Builder
		log := raftLogger(slog.New(slog.NewTextHandler(&b, nil)))
		off := func(peer raft.ServerID) {
			for range 50 {
				log.Error("failed to appendEntries to", "peer", raft.Server{ID: peer, Address: "192.0.2.1:7737#1"})
				time.Sleep(12 * time.Second)
			}
		}
		off("b")
		off("c")
		off("b")
		if got := b.String(); strings.Count(got, "peer=b\n") != 2 || strings.Count(got, "\n") != 3 {
			t.Errorf("three outages are logged as\n%s", got)
		}
	})
}
