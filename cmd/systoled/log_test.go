package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/service/events"
)

func say(log *slog.Logger) {
	log = log.With("part", "x")
	log.Log(context.Background(), events.LevelNotable, "Node b is lost", "event", "7.0")
	log.Log(context.Background(), events.LevelFact, "node lost", "node", "b")
	log.Info("vip started on a")
	log.Warn("not as it should be", "err", errors.New("two\nlines"))
	log.Error("somebody must act")
	log.Debug("nothing")
}

// The journal gets words with syslog's priorities: 4 and below is what somebody must know.
func TestLogInTheJournal(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "journal"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	s := info.Sys().(*syscall.Stat_t)
	t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", s.Dev, s.Ino))
	say(newLog(f, "", slog.LevelInfo))
	got, err := os.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	want := `<4>Node b is lost part=x event=7.0
<6>vip started on a part=x
<5>not as it should be part=x err="two\nlines"
<3>somebody must act part=x
`
	if string(got) != want {
		t.Errorf("the journal has\n%swant\n%s", got, want)
	}
}

// A file gets documents, with the facts that programs look for.
func TestLogForPrograms(t *testing.T) {
	var b bytes.Buffer
	say(newLog(&b, "", slog.LevelInfo))
	var got []string
	for dec := json.NewDecoder(&b); ; {
		var line struct{ Level, Msg, Time string }
		if err := dec.Decode(&line); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if line.Time == "" {
			t.Errorf("%+v has no time", line)
		}
		got = append(got, line.Level+" "+line.Msg)
	}
	if want := "WARN Node b is lost|INFO node lost|INFO vip started on a|WARN not as it should be|ERROR somebody must act"; strings.Join(got, "|") != want {
		t.Errorf("logged %q, want %s", got, want)
	}
}

func TestLogMasksPasswords(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		var b bytes.Buffer
		newLog(&b, format, slog.LevelInfo).Warn("failed", "err", errors.New("get ftp://a:hunter2@b"), "reason", "pass=hunter2")
		if got := b.String(); strings.Contains(got, "hunter2") || !strings.Contains(got, "ftp://a:") {
			t.Errorf("logged %s", got)
		}
	}
}

// Whoever logs may be about to stop resources. A log that hangs with its disk must not hold that up.
func TestLogThatHangs(t *testing.T) {
	r, w := io.Pipe()
	defer r.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		log := newLog(w, "text", slog.LevelInfo)
		for range maxBacklog {
			say(log)
		}
	}()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatal("logging waits for the log")
	}
}

func TestHangingErrorHoldsUpNoOtherLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := newLog(io.Discard, "text", slog.LevelInfo)
		out := log.Handler().(handler).out
		out.backlog = make(chan []byte, maxBacklog) // nobody drains it
		go log.Error("the disk hangs")
		synctest.Wait()
		if out.mu.TryLock() {
			out.mu.Unlock()
		} else {
			t.Error("the error waits with the lock")
		}
		time.Sleep(2 * errorWait)
	})
}

func TestConsoleLogsInTheDaemonsFormat(t *testing.T) {
	var child, log bytes.Buffer
	slog.New(slog.NewJSONHandler(&child, nil)).With("part", "console").Warn("wrong name", "from", "192.0.2.1")
	relay(&child, slog.New(slog.NewTextHandler(&log, nil)))
	if got := log.String(); !strings.HasSuffix(got, `level=WARN msg="wrong name" from=192.0.2.1 part=console`+"\n") {
		t.Errorf("logged %q", got)
	}
}
