package dbserver

import (
	"errors"
	"path/filepath"

	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/session"
	"systole/agents/support/nofollow"
)

// This file keeps the password of the agent's own account.

const (
	AgentUser = "systole_agent"
	// LoginFile holds AgentUser's password. It is in the data directory, so it moves together with the account.
	LoginFile = "systole-login"
)

// AgentAccount returns the agent's own database account. The password is "" if it has not been created yet.
func (s Server) AgentAccount() session.Account {
	password, _ := nofollow.ReadFile(filepath.Join(s.DataDir, LoginFile))
	return session.Account{User: AgentUser, Password: string(password)}
}

// logins returns the accounts to try, in order.
func (s Server) logins() []session.Account {
	if s.Replicated {
		if own := s.AgentAccount(); own.Password != "" {
			return []session.Account{own, s.Account}
		}
	}
	return []session.Account{s.Account}
}

// SaveLogin stores the password of the agent's account in a data directory, or in a copy of one.
func (s Server) SaveLogin(dir, password string) error {
	owner, err := s.Owner()
	if err != nil {
		return err
	}
	file := filepath.Join(dir, LoginFile)
	if err := nofollow.Replace(file, []byte(password), 0o600); err != nil {
		return err
	}
	return errors.Join(nofollow.Chown(file, owner.UID, owner.GID), disk.Sync(file), disk.Sync(dir))
}
