package peer

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
	"systole/agents/support/nofollow"
)

// This file maintains two accounts on each instance, outside the binary log: the agent's own, so that the administrator
// is free to change root's password, and the replication account, with which the other instances log in.

// EnsureAccounts creates or updates both accounts. It skips that if their digest is the same as after the last update.
func (g *Group) EnsureAccounts(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	c := g.Server.Connect()
	defer c.Close()
	file := g.Server.PIDFile + ".accounts"
	if last, _ := nofollow.ReadFile(file); string(last) == g.accountsDigest(ctx, c) || g.Account.Password == "" {
		return nil
	}
	if err := c.WhileAdmitted(ctx, func() error { return g.makeAccounts(ctx, c) }); err != nil {
		return fmt.Errorf("cannot update the replication account: %w", err)
	}
	return nofollow.Replace(file, []byte(g.accountsDigest(ctx, c)), 0o600)
}

// RefreshAccounts is a quick EnsureAccounts that only logs errors. A role may change before a monitor sees a new password.
func (g *Group) RefreshAccounts(ctx context.Context) {
	if err := g.EnsureAccounts(ctx, 2*timing.ShortWait); err != nil {
		g.Log.Info("the accounts are left to the next monitor", "reason", err.Error())
	}
}

// everyClass is appended to generated passwords, to satisfy policies that demand each class of character.
const everyClass = "-az-AZ-09"

// Login returns the replication account. A password that is too long for a replica's settings is replaced by its digest.
func (g *Group) Login() session.Account {
	if len(g.Account.Password) <= dialect.Traits[g.Server.Dialect].MaxPassword {
		return g.Account
	}
	digest := sha256.Sum256([]byte(g.Account.Password))
	return session.Account{User: g.Account.User, Password: base64.RawURLEncoding.EncodeToString(digest[:16]) + everyClass}
}

func (g *Group) replicationAccount() string { return session.Quote(g.Account.User) + "@'%'" }

// accountsDigest returns a hash of both accounts, as configured and as the server has them.
func (g *Group) accountsDigest(ctx context.Context, c *session.Session) string {
	digest := sha256.New()
	fmt.Fprintln(digest, g.Login(), g.Server.AgentAccount(), replicationPrivileges(ctx, c))
	for _, who := range []string{g.replicationAccount(), dbserver.AgentUser + "@localhost"} {
		definition, _ := c.Rows(ctx, "SHOW CREATE USER "+who) // it may not exist
		grants, _ := c.Rows(ctx, "SHOW GRANTS FOR "+who)
		fmt.Fprintln(digest, definition, grants)
	}
	return fmt.Sprintf("%x", digest.Sum(nil))
}

func (g *Group) makeAccounts(ctx context.Context, c *session.Session) error {
	if err := c.Exec(ctx, "SET SESSION lock_wait_timeout=1"); err != nil {
		return err
	}
	if err := g.makeAgentAccount(ctx, c); err != nil {
		g.Log.Warn("cannot create the agent's own account; it goes on logging in as test_user", "err", err)
	}
	return g.makeReplicationAccount(ctx, c)
}

func (g *Group) makeReplicationAccount(ctx context.Context, c *session.Session) error {
	who := g.replicationAccount()
	alterErr := c.ExecUnlogged(ctx, "ALTER USER "+who+" PASSWORD EXPIRE NEVER") // first, or an expired password fails hasPassword
	if alterErr != nil || !g.hasPassword(ctx, c) {
		switch err := setPassword(ctx, c, who, g.Login().Password); {
		case violatesPolicy(err):
			return fmt.Errorf("the server's password policy refuses replication_passwd; "+
				"set one that is new and has both cases, digits and punctuation (%w)", err)
		case err != nil:
			return err
		}
	}
	return c.ExecUnlogged(ctx, "GRANT "+replicationPrivileges(ctx, c)+" ON *.* TO "+who,
		"GRANT SELECT ON systole.* TO "+who)
}

// replicationPrivileges returns the privileges of the replication account. If init_connect may write, they include an exemption
// from it, because the write would fail on a read-only server and end the connection.
func replicationPrivileges(ctx context.Context, c *session.Session) string {
	statements, _ := c.Value(ctx, "SELECT @@global.init_connect") // the next monitor asks again
	if optionfile.OnlySets(statements) {
		return dialect.Privileges[c.Dialect]
	}
	return dialect.Privileges[c.Dialect] + ", " + dialect.SkipsInitConnect[c.Dialect]
}

// makeAgentAccount creates the agent's account with a new random password, unless c is already logged in with it.
func (g *Group) makeAgentAccount(ctx context.Context, c *session.Session) error {
	const who = dbserver.AgentUser + "@localhost"
	if now, err := c.Value(ctx, "SELECT CURRENT_USER()"); err != nil || now == who {
		return err
	}
	password := rand.Text() + strings.Repeat(everyClass, 4) // a policy may ask for several of each
	if err := setPassword(ctx, c, who, password); err != nil {
		return err
	}
	if err := c.ExecUnlogged(ctx, "GRANT ALL ON *.* TO "+who+" WITH GRANT OPTION"); err != nil {
		return err
	}
	return g.Server.SaveLogin(g.Server.DataDir, password)
}
