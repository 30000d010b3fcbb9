package alerts

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// This file has the refusals that must not simply be repeated, and remembers refused passwords.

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
}

type account struct {
	turn      chan struct{} // holds a value during a login, so that several recipients cause only one failure
	refusal   error
	refusedAt time.Time
}

// accountOf names the credentials of a call whose secrets are filled in. It returns "" if the call has none.
func accountOf(c Call) string {
	switch {
	case c.Path == "mail" && c.Params["user"] != "":
		return digest(c.Params["server"], c.Params["user"], c.Params["password"])
	case c.Path == "webhook" && c.Params["authorization"] != "":
		return digest(c.Recipient, c.Params["authorization"])
	}
	return ""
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
	if l == nil || accountOf(c) == "" || c.isTest {
		return nil
	}
	a := l.account(accountOf(c))
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.refusal == nil || time.Since(a.refusedAt) >= loginPause {
		return nil
	}
	return a.refusal
}

// try runs login unless the call's credentials are paused, and pauses them if it returns a passwordError.
func (l *logins) try(done <-chan struct{}, c Call, login func() error) error {
	if l == nil || accountOf(c) == "" {
		return login()
	}
	a := l.account(accountOf(c))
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
	a.refusal = nil
	if isA[passwordError](err) {
		err = passwordError{fmt.Errorf("%w (this password is tried only every %.0f minutes)", err, loginPause.Minutes())}
		a.refusal, a.refusedAt = err, time.Now()
	}
	return err
}
