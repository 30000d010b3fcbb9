package routinecheck

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/gofrs/flock"
	"golang.org/x/sys/unix"

	"systole/agents/internal/hangcheck"
)

// This file caches the results of costly checks from one monitor to the next, and decides when a check is repeated.

// state is the content of a resource's file.
type state struct {
	Params       string // a digest of the parameters that the verdicts apply to
	Verdicts     map[string]verdict
	Logs         logs
	Certificates certificates
	Warning      string // all warnings of the last review
}

// verdict is the outcome of a check.
type verdict struct {
	Files   string // the fingerprint of the files that the check depends on
	Warning string
	Took    time.Duration
	// The check is never repeated before Earliest. From Latest on, it is repeated even if its files have not changed.
	Earliest, Latest time.Time
}

const (
	// A check may depend on more than its files, such as a user or a directory. So it is repeated: rarely if it passed, soon if it did not.
	passedTTL = 30 * time.Minute
	failedTTL = 30 * time.Second
	// A check that takes longer than slowCheck twice in a row pauses for restFactor times its duration.
	slowCheck  = 2 * time.Second
	restFactor = 10
)

func newVerdict(files, warning string, now time.Time, took time.Duration) verdict {
	v := verdict{Files: files, Warning: warning, Latest: now.Add(passedTTL)}
	if warning != "" {
		v.Latest = now.Add(failedTTL)
	}
	if took > slowCheck {
		v.Earliest = now.Add(restFactor * took)
	}
	return v
}

func (v verdict) isValid(files string, now time.Time) bool {
	return now.Before(v.Earliest) || files == v.Files && now.Before(v.Latest)
}

// check returns the warning of a check, which it runs unless the last verdict is still valid.
func (st *state) check(ctx context.Context, name string, c Check) string {
	last := st.Verdicts[name]
	files := ""
	if c.Files != nil {
		files = fingerprint(c.Files())
	}
	began := time.Now()
	if ctx.Err() != nil || c.Files != nil && last.isValid(files, began) {
		return last.Warning
	}
	warning := ""
	switch err := c.Run(ctx); {
	case err == nil:
	case ctx.Err() != nil, errors.Is(err, ErrUnknown), errors.Is(err, context.DeadlineExceeded):
		warning = last.Warning
		files = "" // no result: keep the old warning, but clear the fingerprint so that the check is repeated
	default:
		warning = withoutVolatileText(err.Error())
	}
	took := time.Since(began)
	next := newVerdict(files, warning, time.Now(), min(took, last.Took)) // only two slow runs in a row cause a pause
	next.Took = took
	st.Verdicts[name] = next
	return warning
}

// fingerprint changes whenever one of the files does, or the list of entries of a directory.
func fingerprint(files []string) string {
	sum := sha256.New()
	for _, file := range files {
		var st unix.Stat_t
		err := unix.Stat(file, &st)
		fmt.Fprintln(sum, file, err, st.Ino, st.Size, st.Ctim)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// volatileText matches the times, process numbers and client ports in the messages of servers.
var volatileText = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\[[^\[\]]*\d\d:\d\d:\d\d[^\[\]]*\d\] |\[\d\d-\w+-\d+ [\d:]+\] |\d{4}[-/]\d\d[-/]\d\d[ T]+[\d:.]+Z? (\d+ )?` +
		`|\d+#\d+: |\[pid [^\]]*\] |\S+:\d+->`)
})

// withoutVolatileText makes a message the same each time, because every change of a warning is a write to the CIB.
func withoutVolatileText(message string) string { return volatileText().ReplaceAllString(message, "") }

func (s Server) file() string {
	return filepath.Join(s.Dir, "upkeep-"+url.PathEscape(cmp.Or(s.Op.Instance, s.Op.Resource))+".json")
}

func (s Server) digest() string {
	params := maps.Clone(s.Op.Params)
	delete(params, "OCF_CHECK_LEVEL")
	delete(params, hangcheck.Parameter)
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, params)))
}

// loadState reads the file. One that is missing or damaged remembers nothing.
func (s Server) loadState() state {
	var st state
	if s.Dir != "" {
		text, _ := os.ReadFile(s.file())
		_ = json.Unmarshal(text, &st)
	}
	if st.Verdicts == nil || st.Params != s.digest() {
		st.Verdicts = map[string]verdict{}
	}
	return st
}

// save writes the file in place, because the file is also the lock. If that fails, checks are repeated.
func (s Server) save(st state) {
	if s.Dir == "" {
		return
	}
	st.Params = s.digest()
	text, _ := json.Marshal(st) // it has only text and times
	_ = os.MkdirAll(s.Dir, 0o755)
	_ = os.WriteFile(s.file(), text, 0o600)
}

// lock locks the state file. free is false if an earlier review is still running.
func (s Server) lock() (unlock func(), free bool) {
	if s.Dir == "" {
		return func() {}, true
	}
	lock := flock.New(s.file())
	isLocked, err := lock.TryLock()
	return func() { _ = lock.Unlock() }, isLocked || err != nil // a file that cannot be locked must not prevent reviews
}
