package routinecheck

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

// started is a server whose process is this test.
func started(t *testing.T, test func(context.Context) error) (s Server, edit func(text string)) {
	dir := t.TempDir()
	s = Server{
		Dir: dir, Op: resources.Op{Resource: "web", Action: resources.ActionMonitor, Interval: time.Second}, PID: os.Getpid, Test: test,
		Files: func() []string { return []string{dir + "/conf"} },
	}
	if err := s.Load(func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	return s, func(text string) {
		if err := os.WriteFile(dir+"/conf", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWhenTheTestIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fault error
		runs := 0
		s, edit := started(t, func(context.Context) error {
			runs++
			return fault
		})
		monitor := func(when string, want resources.Code, wantRuns int) {
			t.Helper()
			if res := s.Review(t.Context(), resources.Result{Code: resources.RunningPromoted}); res.Code != want || runs != wantRuns {
				t.Errorf("%s: %+v after %d tests, want %d after %d", when, res, runs, want, wantRuns)
			}
		}
		monitor("after the start", resources.RunningPromoted, 0)
		fault = errors.New("broken")
		edit("a")
		monitor("after an edit", resources.DegradedPromoted, 1)
		monitor("unchanged", resources.DegradedPromoted, 1)
		fault = ErrUnknown
		time.Sleep(failedTTL)
		monitor("without a result", resources.DegradedPromoted, 2)
		fault = nil
		monitor("repaired elsewhere", resources.RunningPromoted, 3)
		time.Sleep(passedTTL)
		monitor("much later", resources.RunningPromoted, 4)
	})
}

func TestStorageHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stuck atomic.Int32
		thaw := make(chan struct{})
		s, edit := started(t, func(context.Context) error {
			stuck.Add(1)
			<-thaw
			return nil
		})
		edit("a")
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			if res := s.Review(ctx, resources.Result{}); res.Code != resources.OK || ctx.Err() != nil || stuck.Load() != 1 {
				t.Errorf("%+v, %v, with %d tests stuck", res, ctx.Err(), stuck.Load())
			}
			cancel()
		}
		close(thaw)
		synctest.Wait()
	})
}

func TestSteady(t *testing.T) {
	for message, want := range map[string]string{
		"2026/01/02 08:56:03 [emerg] 12#12: bad in /a.conf:3":                 "[emerg] bad in /a.conf:3",
		"[02-Jan-2026 08:56:03] ERROR: [/a.conf:3] bad":                       "ERROR: [/a.conf:3] bad",
		"[Fri Jan 02 08:56:03.123456 2026] [ssl:emerg] [pid 12:tid 12] AH: x": "[ssl:emerg] AH: x",
		"2026-01-02  8:56:03 0 [ERROR] bad":                                   "[ERROR] bad",
		"2026-01-02T08:56:03.556163Z 0 [ERROR] bad":                           "[ERROR] bad",
		"read tcp 127.0.0.1:43210->127.0.0.1:80: reset":                       "read tcp 127.0.0.1:80: reset",
	} {
		if got := withoutVolatileText(message); got != want {
			t.Errorf("%q: %q, want %q", message, got, want)
		}
	}
}

func FuzzReplacedModule(f *testing.F) {
	const harmless = "1-2 rw-s 0 00:01 7  /dev/zero (deleted)\n1-2 r-xp 0 08:01 7  /lib/libc.so.6 (deleted)\n1-2 r-xp 0 08:01 7  /m/a.so\n"
	f.Add("1-2 r-xp 0 08:01 7  /m/b.so (deleted)\n")
	f.Fuzz(func(t *testing.T, table string) {
		if got := replacedModule(harmless + table); got != replacedModule(table) {
			t.Errorf("%q counts as replaced", got)
		}
	})
}

func TestRotationWhileTheLogsAreReopened(t *testing.T) {
	s, _ := started(t, func(context.Context) error { return nil })
	name := s.Dir + "/access.log"
	var log *os.File
	opened := 0
	s.Reopen = func(context.Context) (err error) {
		before := log
		defer before.Close()
		log, err = os.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		opened++
		if opened < 3 {
			return errors.Join(err, os.Rename(name, name+".1"))
		}
		return err
	}
	if err := s.Reopen(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 4 {
		s.Review(t.Context(), resources.Result{})
	}
	log.Close()
	if opened != 3 {
		t.Errorf("the log was opened %d times, want once at the start and once after each of two rotations", opened)
	}
}
