package hangcheck

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"
)

// This file saves findings in files, from one operation to the next. A file that cannot be read or written is ignored.

func (s Server) file(prefix string) string {
	return filepath.Join(s.Dir, prefix+url.PathEscape(cmp.Or(s.Op.Instance, s.Op.Resource)))
}

func (s Server) episodeFile(about topic) string {
	return s.file(fmt.Sprintf("silent-%s%d-", about, s.Op.CheckLevel))
}

// maxMonitorDelay is how late a monitor may run and still continue the previous monitor's episode (series of silent rounds).
const maxMonitorDelay = time.Minute

func (s Server) loadEpisode(about topic, now time.Time) (past episode) {
	if s.Dir == "" {
		return past
	}
	text, _ := os.ReadFile(s.episodeFile(about))
	_ = json.Unmarshal(text, &past)
	if now.Sub(past.Seen).Abs() > s.Op.Interval+maxMonitorDelay {
		return past.ended()
	}
	return past
}

func (s Server) saveEpisode(about topic, past, now episode) {
	if !reflect.DeepEqual(past, now) {
		text, _ := json.Marshal(now) // it has only numbers, flags and times
		s.write(s.episodeFile(about), text)
	}
}

func (s Server) write(file string, text []byte) {
	if s.Dir != "" {
		_ = os.MkdirAll(s.Dir, 0o755)
		_ = os.WriteFile(file, text, 0o600)
	}
}

const (
	hungPrefix = "hung-"
	// hungMarkTTL is how long a server stays marked as hung: enough for the stops that precede its own.
	hungMarkTTL = 5 * time.Minute
)

func (s Server) markHung() { s.write(s.file(hungPrefix), []byte("\n")) }

// Hung reports whether the last monitor has found the server hung. Its stop then gets only [Grace].
func (s Server) Hung() bool { return s.Dir != "" && newer(s.file(hungPrefix), hungMarkTTL) }

// ClearHung removes the mark that [Server.Hung] reads. A stop calls it, so that the next server does not count as hung.
func (s Server) ClearHung() {
	if s.Dir != "" {
		_ = os.Remove(s.file(hungPrefix))
	}
}

// recoveryWaits reports whether any server on this node has just been found hung. The cluster cannot restart that server until
// the running monitors of its dependent resources have returned, so those monitors should end early.
func (s Server) recoveryWaits() bool {
	verdicts, _ := filepath.Glob(filepath.Join(s.Dir, hungPrefix+"*"))
	return s.Dir != "" && slices.ContainsFunc(verdicts, func(file string) bool { return newer(file, Brief) })
}

func newer(file string, age time.Duration) bool {
	info, err := os.Stat(file)
	return err == nil && time.Since(info.ModTime()) < age
}
