package systemd

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestQuoteKeepsTheMistake(t *testing.T) {
	const mistake = `03:10:02.594 GMT [318] LOG:  unrecognized configuration parameter "shared_bufers" in file "/etc/db/main.conf" line 127`
	numbered := func(format string) (lines string) {
		for i := range 8 {
			lines += fmt.Sprintf(format+"\n", i)
		}
		return lines
	}
	chatter := numbered("03:10:03.000 GMT [318] LOG:  worker %d has written its buffers, and is shutting down")
	failures := numbered("03:10:03.000 GMT [318] FATAL:  worker %d could not start, see the earlier messages")
	for name, log := range map[string]string{
		"three lines follow":   mistake + "\nFATAL: it contains errors\ncould not start server\nExamine the log output.\n",
		"amid chatter":         chatter + mistake + "\n" + strings.ToUpper(chatter),
		"before its effects":   mistake + "\n" + failures,
		"after a long command": "Error: " + strings.Repeat("--option ", 200) + "\n" + mistake + "\n" + mistake,
	} {
		if got := quote(log); strings.Count(got, mistake) != 1 {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestQuoteBeginsWithTheMistake(t *testing.T) {
	const wrapper = "Error: /usr/bin/pg_ctl start -D /srv/db exited with status 1: No such file or directory"
	for log, want := range map[string]string{
		wrapper + "\nLOG: starting\nFATAL: invalid permissions\nDETAIL: use 0700\nstopped\n": "FATAL: invalid permissions; DETAIL: use 0700; LOG: starting; stopped",
		wrapper + "\n": wrapper,
	} {
		if got := quote(log); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func FuzzQuote(f *testing.F) {
	f.Add("a\n\nerror \xff\n" + strings.Repeat("é", 900))
	f.Fuzz(func(t *testing.T, log string) {
		got := quote(log)
		if !utf8.ValidString(got) || utf8.RuneCountInString(got) > longestQuote || strings.Contains(got, "\n") {
			t.Errorf("%q", got)
		}
	})
}

func TestStateSaysHowItEnded(t *testing.T) {
	for want, st := range map[string]State{
		"failed (signal) after its main process was killed by SIGKILL":      {Result: "signal", mainExit: mainExit{cldKilled, 9}},
		"failed (core-dump) after its main process was killed by SIGSEGV":   {Result: "core-dump", mainExit: mainExit{cldDumped, 11}},
		"failed (oom-kill) after the OOM killer ended one of its processes": {Result: "oom-kill", mainExit: mainExit{cldKilled, 9}},
		"failed (exit-code) after its main process exited with status 3":    {Result: "exit-code", mainExit: mainExit{cldExited, 3}},
		"failed (exit-code)": {Result: "exit-code"},
	} {
		st.Active = "failed"
		if got := st.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
