package mysql

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"systole/agents/nofollow"
)

// Each instance has two accounts that the agent makes outside the binary log: the agent's own, so that root's password is the
// administrator's business, and the one with which the other instances log in.

const (
	agentUser = "systole_agent"
	// loginFile has that account's password. It is in the data directory, and so goes wherever the account goes.
	loginFile = "systole-login"
)

// agentAccount has no password if there is no such account yet.
func (s server) agentAccount() account {
	password, _ := nofollow.ReadFile(filepath.Join(s.datadir, loginFile))
	return account{agentUser, string(password)}
}

// logins are the accounts to try, in order.
func (s server) logins() []account {
	if !s.replicated {
		return []account{s.account}
	}
	if own := s.agentAccount(); own.password != "" {
		return []account{own, s.account}
	}
	return []account{s.account}
}

func (s server) saveLogin(dir, password string) error {
	owner, err := s.owner()
	if err != nil {
		return err
	}
	file := filepath.Join(dir, loginFile)
	if err := nofollow.Replace(file, []byte(password), 0o600); err != nil {
		return err
	}
	return errors.Join(nofollow.Chown(file, owner.uid, owner.gid), syncPath(file), syncPath(dir))
}

func syncPath(path string) error {
	f, err := nofollow.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// keepAccounts makes both accounts, unless neither they nor the configured password have changed since it last did.
func (r *replica) keepAccounts(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	c := r.local()
	defer c.Close()
	file := r.pidfile + ".accounts"
	if last, _ := nofollow.ReadFile(file); string(last) == r.accountsDigest(ctx, c) || r.peer.password == "" {
		return nil
	}
	if err := c.whileAdmitted(ctx, func() error { return r.makeAccounts(ctx, c) }); err != nil {
		return fmt.Errorf("cannot update the replication account: %w", err)
	}
	return nofollow.Replace(file, []byte(r.accountsDigest(ctx, c)), 0o600)
}

// refreshAccounts is for a change of roles, which may come before a monitor has seen a new password.
func (r *replica) refreshAccounts(ctx context.Context) {
	if err := r.keepAccounts(ctx, 2*briefly); err != nil {
		r.log.Info("the accounts are left to the next monitor", "reason", err.Error())
	}
}

// everyClass ends a generated password, for plugins that demand each kind of character.
const everyClass = "-az-AZ-09"

// peerLogin is the replication account. A password that is too long for a replica's settings is replaced by its digest.
func (r *replica) peerLogin() account {
	if len(r.peer.password) <= traits[r.dialect].maxPassword {
		return r.peer
	}
	digest := sha256.Sum256([]byte(r.peer.password))
	return account{r.peer.user, base64.RawURLEncoding.EncodeToString(digest[:16]) + everyClass}
}

func (r *replica) replicationAccount() string { return quote(r.peer.user) + "@'%'" }

func (r *replica) accountsDigest(ctx context.Context, c *session) string {
	digest := sha256.New()
	fmt.Fprintln(digest, r.peerLogin(), r.agentAccount())
	for _, who := range []string{r.replicationAccount(), agentUser + "@localhost"} {
		definition, _ := c.rows(ctx, "SHOW CREATE USER "+who) // it may not exist
		grants, _ := c.rows(ctx, "SHOW GRANTS FOR "+who)
		fmt.Fprintln(digest, definition, grants)
	}
	return fmt.Sprintf("%x", digest.Sum(nil))
}

func (r *replica) makeAccounts(ctx context.Context, c *session) error {
	if err := c.exec(ctx, "SET SESSION lock_wait_timeout=1"); err != nil {
		return err
	}
	if err := r.makeAgentAccount(ctx, c); err != nil {
		r.log.Warn("cannot create the agent's own account; it goes on logging in as test_user", "err", err)
	}
	return c.makeAccount(ctx, r.replicationAccount(), r.peerLogin().password, privileges[c.dialect]+" ON *.*", "SELECT ON systole.*")
}

func (r *replica) makeAgentAccount(ctx context.Context, c *session) error {
	const who = agentUser + "@localhost"
	if now, err := c.word(ctx, "SELECT CURRENT_USER()"); err != nil || now == who {
		return err
	}
	password := rand.Text() + everyClass
	if err := c.makeAccount(ctx, who, password); err != nil {
		return err
	}
	if err := c.execUnlogged(ctx, "GRANT ALL ON *.* TO "+who+" WITH GRANT OPTION"); err != nil {
		return err
	}
	return r.saveLogin(r.datadir, password)
}

func (c *session) makeAccount(ctx context.Context, who, password string, grants ...string) error {
	definition := who + " IDENTIFIED BY " + quote(password) + " PASSWORD EXPIRE NEVER"
	statements := []string{"CREATE USER IF NOT EXISTS " + definition, "ALTER USER " + definition}
	for _, grant := range grants {
		statements = append(statements, "GRANT "+grant+" TO "+who)
	}
	return c.execUnlogged(ctx, statements...)
}

// whileAdmitted lets the agent write on a server that refuses administrators, and seals it again.
func (c *session) whileAdmitted(ctx context.Context, write func() error) error {
	sealed, err := c.word(ctx, askSealed[c.dialect])
	if err != nil {
		return err
	}
	if !isOn(sealed) {
		return write()
	}
	if err := c.exec(ctx, unseal[c.dialect]); err != nil {
		return err
	}
	err = write()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askWithin)
	defer cancel()
	return errors.Join(err, c.refuseWrites(ctx))
}

const lockedOut = "the server is running, but refuses the agent's login (%w): set test_user and test_passwd to an administrator's account"
