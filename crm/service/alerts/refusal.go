package alerts

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"systole/crm/consensus/wake"
)

// This file has the errors by which a mail server or a webhook refuses an alert, and after which a retry is useless or
// harmful. It also pauses the use of a refused password, so that retries do not get the account locked.

// permanentError is a refusal of one message that a repetition would not change: SMTP 5xx, or HTTP 4xx except 408 and 429.
type permanentError struct{ error }

// passwordError is a refusal of the credentials. It says nothing about the message.
type passwordError struct{ error }

func isA[E error](err error) bool {
	_, is := errors.AsType[E](err)
	return is
}

// loginPause is how long refused credentials are not used. Five failures in ten minutes commonly ban a host or lock an account.
const loginPause = 15 * time.Minute

// logins remembers which credentials were refused. An account is named by a digest that includes its password, so a corrected
// password is tried at once. A nil *logins remembers nothing.
type logins struct {
	mu       sync.Mutex // guards accounts, and their refusals
	accounts map[string]*account
	unsaved  chan struct{} // signals a change of what [logins.saved] returns
}

type account struct {
	turn      chan struct{} // holds a value during a login, so that several recipients cause only one failure
	refusal   error
	refusedAt time.Time
	redacted  string // the refusal without secrets, which alone may be saved; "" until it is known
}

// savedRefusal is a refused login as it is kept on the disk.
type savedRefusal struct {
	Error string    `json:"error"`
	At    time.Time `json:"at"`
}

// accountHashRounds makes it slow to guess a password from the saved name of its account.
const accountHashRounds = 100_000

// accountOf names the credentials of a call whose secrets are filled in. It returns "" if the call has none.
func accountOf(c Call) string {
	switch {
	case c.Path == "mail" && c.Params["user"] != "":
		return slowDigest(c.Params["password"], digest(c.Params["server"], c.Params["user"]))
	case c.Path == "webhook" && c.Params["authorization"] != "":
		return slowDigest(c.Params["authorization"], digest(c.Recipient))
	}
	return ""
}

func slowDigest(secret, salt string) string {
	key, _ := pbkdf2.Key(sha256.New, secret, []byte(salt), accountHashRounds, sha256.Size) // fails only for invalid lengths
	return hex.EncodeToString(key)
}

// accountFor returns the account of a call whose secrets are filled in, or nil if there is nothing to remember.
func (l *logins) accountFor(c Call) *account {
	if l == nil {
		return nil
	}
	if name := accountOf(c); name != "" {
		return l.account(name)
	}
	return nil
}

func (l *logins) account(name string) *account {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.accounts == nil {
		l.accounts = map[string]*account{}
	}
	if l.accounts[name] == nil {
		l.accounts[name] = &account{turn: make(chan struct{}, 1)}
	}
	return l.accounts[name]
}

// paused returns the last refusal of a call's credentials, if they are not to be used yet. A test may always use them.
func (l *logins) paused(c Call) error {
	a := c.account
	if a == nil || c.isTest {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.refusal == nil || time.Since(a.refusedAt) >= loginPause {
		return nil
	}
	return a.refusal
}

// try runs login unless the call's credentials are paused, and pauses them if it returns a passwordError.
func (l *logins) try(done <-chan struct{}, c Call, login func() error) error {
	a := c.account
	if a == nil {
		return login()
	}
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-done:
		return errors.New("another login to this account has not finished")
	}
	if err := l.paused(c); err != nil {
		return err
	}
	err := login()
	l.mu.Lock()
	defer l.mu.Unlock()
	if wasSaved := a.redacted != ""; wasSaved { // the file has a refusal that is about to be cleared
		wake.Nudge(l.unsaved)
	}
	a.refusal, a.redacted = nil, ""
	if isA[passwordError](err) {
		err = passwordError{fmt.Errorf("%w (this password is tried only every %.0f minutes)", err, loginPause.Minutes())}
		a.refusal, a.refusedAt = err, time.Now()
	}
	return err
}

// saveRefusal has the refusal of a call's credentials saved, now that its text is known without secrets.
func (l *logins) saveRefusal(c Call, redacted string) {
	if c.account == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if a := c.account; a.refusal != nil && a.redacted == "" {
		a.redacted = redacted
		wake.Nudge(l.unsaved)
	}
}

// saved returns the refusals whose pause still lasts, by account.
func (l *logins) saved() map[string]savedRefusal {
	l.mu.Lock()
	defer l.mu.Unlock()
	refusals := map[string]savedRefusal{}
	for name, a := range l.accounts {
		if a.redacted != "" && time.Since(a.refusedAt) < loginPause {
			refusals[name] = savedRefusal{Error: a.redacted, At: a.refusedAt}
		}
	}
	return refusals
}

// restore continues the pauses of an earlier run of the daemon.
func (l *logins) restore(refusals map[string]savedRefusal) {
	for name, r := range refusals {
		a := l.account(name)
		age := max(time.Since(r.At), 0) // a clock that was set back must not stretch the pause without bound
		l.mu.Lock()
		a.refusal, a.redacted, a.refusedAt = passwordError{errors.New(r.Error)}, r.Error, time.Now().Add(-age)
		l.mu.Unlock()
	}
}
