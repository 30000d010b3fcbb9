package fence

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/resources"
)

// This file rate-limits failed logins, so that checks and fencing attempts do not lock a device's account. vCenter, for
// one, locks it after five failures in three minutes, and agents print the same error for a device that is down.

// Check says why a device is used. The zero value is a user's order, and is never held back.
type Check uint8

// The checks.
const (
	// Routine is periodic. It backs off further with each failure.
	Routine Check = iota + 1
	// Asked is the start of the fence resource, or a test that a user has requested. It is delayed only to avoid a lockout.
	Asked
	// Polling is repeated quickly. It pauses after one failure, and never waits for another check.
	Polling
	// Fencing is an attempt that the cluster repeats until it succeeds. Only errors about the login slow it down.
	Fencing
)

const (
	// A node's checks fail at most twice within lockWindow, so a pair stays below five.
	lockWindow     = 200 * time.Second
	longestBackOff = 4 * lockWindow
	// A fencing gets four tries per lockWindow: this node's two, and the two that the target's checks would have had. The tries
	// are spread out, because the device may only be restarting.
	fencingTries      = 4
	firstFencingPause = 15 * time.Second
	laterFencingPause = lockWindow / fencingTries
)

// login is the state of one account with one password, for all devices that use it.
type login struct {
	turn chan struct{} // holds a token while a check is running

	mu          sync.Mutex
	worked      time.Time               // the time of the last success
	failures    int                     // the number of failures since then
	failed      [fencingTries]time.Time // the times of the last failures, newest first
	failure     resources.Result        // the result of the last failure
	failedCheck Check                   // and the kind of call that had it
}

// loginKey is a hash of all settings that affect a login, so that a corrected setting is tried at once.
type loginKey [sha256.Size]byte

// connectionParams say, beside loginParams, where and how an agent logs in.
var connectionParams = lazily(`^(ip|ipaddr|ipport|target|cipher|lanplus|auth|privlvl|hexadecimal_kg|secure|notls|` +
	`(ssl|ssh|snmp|tls|inet|api|auth|redfish).*|.*(sudo|_prompt|_path|login_timeout))$`)

// loginFiles are the parameters that name a file with credentials.
var loginFiles = []string{"identity_file", "password_script", "passwd_script"}

// keyOf returns the loginKey of a device. logsIn is false if the device has no credentials.
func keyOf(params map[string]string) (_ loginKey, logsIn bool) {
	parts := map[string]string{}
	for name, value := range params {
		isCredential := slices.Contains(loginParams, name)
		logsIn = logsIn || isCredential
		if isCredential || connectionParams().MatchString(name) {
			parts[name] = value
		}
	}
	for _, name := range loginFiles {
		for path := range strings.FieldsSeq(params[name]) {
			if info, err := os.Stat(path); err == nil {
				parts[name] += info.ModTime().String()
			}
		}
	}
	return sha256.Sum256(fmt.Appendf(nil, "%q", parts)), logsIn
}

// loginOf returns the state of a device's login; nil for a device without credentials.
func (a *Agent) loginOf(params map[string]string) *login {
	key, logsIn := keyOf(params)
	if !logsIn {
		return nil
	}
	l, _ := a.logins.LoadOrStore(key, &login{turn: make(chan struct{}, 1)})
	return l.(*login)
}

// rateLimited calls run, unless a concurrent check of the same login has just succeeded, or the login is backing off.
func (a *Agent) rateLimited(ctx context.Context, meta *resources.Metadata, c Call, run func() resources.Result) resources.Result {
	l := a.loginOf(c.Params)
	if l == nil || c.Action == "validate-all" {
		return run()
	}
	asked := time.Now()
	if c.Check == Routine || c.Check == Asked {
		select {
		case l.turn <- struct{}{}:
			defer func() { <-l.turn }()
		case <-ctx.Done():
			return failure(ctx, fmt.Errorf("another check of the same login did not finish in time: %w", context.Cause(ctx)))
		}
	}
	if c.Check != 0 {
		manyNodes := a.cfg.Nodes != nil && (*a.cfg.Nodes)() > 2
		if res, known := l.cachedResult(c, asked, manyNodes); known {
			return res
		}
	}
	res := run()
	switch {
	case res.Status == resources.StatusDone && (res.Code == resources.OK || res.Code == statusOff):
		l.succeed()
	case c.Check == Fencing && !aboutALogin().MatchString(res.Output): // not counted, so the fencing is retried at once
	case c.Check != 0 && ctx.Err() != context.Canceled && mayBeRefusal(meta, res):
		l.fail(c.Check, res)
	}
	return res
}

var (
	unreachable = lazily(`(?i)connection refused|no route to host|network is unreachable|certificate verify failed`)
	unknownPlug = lazily(`(?i)plug is not available`)
	aboutALogin = lazily(`(?i)log ?in|authenticat|unauthori|password|denied`)
)

// mayBeRefusal reports whether the device may have counted a failure as a wrong password.
func mayBeRefusal(meta *resources.Metadata, res resources.Result) bool {
	loggedIn := meta.Offers("list") && unknownPlug().MatchString(res.Output) // a BMC's agent prints the same for a wrong password
	ran := res.Code == resources.ErrGeneric && res.Status != resources.StatusError
	return ran && !loggedIn && !unreachable().MatchString(res.Output)
}

// cachedResult returns the result for a check that need not or must not log in. known is false if it has to.
func (l *login) cachedResult(c Call, asked time.Time, manyNodes bool) (_ resources.Result, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failures == 0 {
		return resources.Result{}, c.Action == "monitor" && l.worked.After(asked)
	}
	next := l.nextTry(c.Check, manyNodes)
	reason := fmt.Sprintf("%s; to avoid an account lockout, this login is not tried again before %s UTC, unless its settings change",
		l.failure.Reason, next.UTC().Format(time.TimeOnly))
	return resources.Result{Code: resources.ErrGeneric, Reason: reason}, time.Now().Before(next)
}

// nextTry returns the earliest time for the next login. manyNodes means that more than two nodes share the account. l.mu
// must be held.
func (l *login) nextTry(c Check, manyNodes bool) time.Time {
	// Polling happens during network faults, so its failure must not fail the next monitor.
	seemsRefused := l.failedCheck != Polling && aboutALogin().MatchString(l.failure.Output)
	switch {
	case c == Fencing:
		return l.nextFencing()
	case c == Routine && l.failures > 1:
		return l.failed[0].Add(min(time.Duration(l.failures-1)*lockWindow, longestBackOff))
	case c == Polling, manyNodes && seemsRefused:
		return l.failed[0].Add(lockWindow)
	}
	return l.failed[1].Add(lockWindow) // when the second newest failure has left the window
}

// nextFencing is nextTry for a fencing. Checks alone never use up the tries, so a fencing's first login is not delayed.
func (l *login) nextFencing() time.Time {
	var pause time.Duration
	switch {
	case l.failedCheck != Fencing:
	case time.Since(l.failed[2]) < lockWindow: // three or more recent failures
		pause = laterFencingPause
	case time.Since(l.failed[1]) < lockWindow: // two recent failures
		pause = firstFencingPause
	}
	spread := l.failed[0].Add(pause)
	belowLockout := l.failed[fencingTries-1].Add(lockWindow)
	return slices.MaxFunc([]time.Time{spread, belowLockout}, time.Time.Compare)
}

func (l *login) succeed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.worked = time.Now()
	l.failures = 0
	clear(l.failed[:])
}

func (l *login) fail(c Check, res resources.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures++
	copy(l.failed[1:], l.failed[:])
	l.failed[0] = time.Now()
	l.failedCheck, l.failure = c, res
}

// lazily compiles a pattern at its first use, and not at the start of every tool.
func lazily(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
