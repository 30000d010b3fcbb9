package systemd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/sys/unix"
)

// mainExit is how a unit's main process has ended, as waitid(2) reports it. It is zero while the process runs.
type mainExit struct{ code, status int32 }

// The values of si_code.
const (
	cldExited = 1
	cldKilled = 2
	cldDumped = 3
)

// howItEnded returns a clause to follow "is failed", such as " after its main process exited with status 1", or "".
func (st State) howItEnded() string {
	switch e := st.mainExit; {
	case st.Result == "oom-kill":
		return " after the OOM killer ended one of its processes"
	case e.code == cldKilled, e.code == cldDumped:
		return " after its main process was killed by " + cmp.Or(unix.SignalName(unix.Signal(e.status)), fmt.Sprint("signal ", e.status))
	case e.code == cldExited && e.status != 0:
		return fmt.Sprint(" after its main process exited with status ", e.status)
	}
	return ""
}

// journalTimeout bounds logExcerpt, which only improves a message.
const journalTimeout = time.Second

// logExcerpt returns the most useful of the last lines that the unit's latest run has logged, or "".
func (st State) logExcerpt(ctx context.Context) string {
	if st.Invocation == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	return quote(string(journal(ctx, "--lines=20", "--output=cat", "_SYSTEMD_INVOCATION_ID="+st.Invocation)))
}

// withLogExcerpt appends the logExcerpt to a message, if there is one.
func (st State) withLogExcerpt(ctx context.Context, message string) string {
	return strings.TrimSuffix(message+": "+st.logExcerpt(ctx), ": ")
}

// longestQuote limits a log excerpt, in characters, so that a problem report with it fits a screen of 80 by 24.
const longestQuote = 480

// quote joins the distinct lines of a log into one line. While the result is too long, it drops the least specific line, the
// oldest first. Lines that name a concrete mistake, such as "no such file", are moved to the front.
func quote(log string) string {
	var lines []string
	for line := range strings.Lines(strings.ToValidUTF8(log, "?")) {
		if isWrapperError(line) && strings.Count(strings.TrimSpace(log), "\n") > 0 {
			continue
		}
		line = fmt.Sprintf("%.*s", longestQuote*2/3, strings.TrimSpace(line))
		if line != "" && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	for utf8.RuneCountInString(strings.Join(lines, "; ")) > longestQuote {
		vaguest := slices.MinFunc(lines, func(a, b string) int { return specificity(a) - specificity(b) })
		lines = slices.DeleteFunc(lines, func(line string) bool { return line == vaguest })
	}
	others := slices.DeleteFunc(slices.Clone(lines), namesMistake)
	mistakes := slices.DeleteFunc(lines, func(line string) bool { return !namesMistake(line) })
	return strings.Join(append(mistakes, others...), "; ")
}

// isWrapperError recognizes the line in which pg_ctlcluster repeats a command line, with an errno that is unrelated to the failure.
func isWrapperError(line string) bool {
	return strings.Contains(line, "/pg_ctl ") && strings.Contains(line, "exited with status")
}

func namesMistake(line string) bool { return specificity(line) == 2 }

// specificity returns 2 for a line that seems to name a mistake, 1 for one that only reports a failure, and otherwise 0.
func specificity(line string) int {
	line = strings.ToLower(line)
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(line, word) })
	}
	switch {
	case has("unknown", "unrecognized", "invalid", "syntax", "denied", "no such", "not found", "in use", "no space", "out of memory", "detail:"):
		return 2
	case has("error", "fatal", "emerg", "panic", "fail", "cannot", "can't", "could not", "unable"):
		return 1
	}
	return 0
}
