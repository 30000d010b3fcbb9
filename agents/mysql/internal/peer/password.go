package peer

import (
	"context"
	"crypto/sha1"
	"errors"
	"fmt"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// This file sets passwords. A server's policy may refuse any that it has seen before, so each is set only once.

// ErrPasswordKept marks an account that exists, but whose new password the server's policy has refused.
var ErrPasswordKept = errors.New("the account keeps its old password")

// The servers' error numbers.
const (
	codeNoAccount      = 1141
	codeAccountRefused = 1396 // MariaDB gives the reason only as a warning
	codeNoPlugin       = 1524
	codeWeakPassword   = 1819
	codeReusedPassword = 3638
)

func violatesPolicy(err error) bool {
	return session.HasCode(err, codeAccountRefused, codeWeakPassword, codeReusedPassword)
}

// setPassword sets the password of the account who, which it creates if it is missing.
func setPassword(ctx context.Context, c *session.Session, who, password string) error {
	by := " BY " + session.Quote(password) + " PASSWORD EXPIRE NEVER"
	if _, err := c.Rows(ctx, "SHOW GRANTS FOR "+who); session.HasCode(err, codeNoAccount) {
		return c.ExecUnlogged(ctx, "CREATE USER "+who+" IDENTIFIED"+by)
	}
	err := c.ExecUnlogged(ctx, "ALTER USER "+who+" IDENTIFIED"+by)
	if c.Dialect == dialect.MySQL && session.HasCode(err, codeNoPlugin) { // 8.4 has turned mysql_native_password off
		err = c.ExecUnlogged(ctx, "ALTER USER "+who+" IDENTIFIED WITH caching_sha2_password"+by)
	}
	if violatesPolicy(err) {
		return fmt.Errorf("%w: %w", ErrPasswordKept, err)
	}
	return err
}

// hasPassword reports whether the replication account is known to have the configured password.
func (g *Group) hasPassword(ctx context.Context, c *session.Session) bool {
	if c.Dialect == dialect.MariaDB { // a failed login would count towards max_password_errors
		const ask = "SELECT JSON_VALUE(priv, '$.authentication_string') FROM mysql.global_priv " +
			"WHERE user = ? AND host = '%' AND IFNULL(JSON_VALUE(priv, '$.password_last_changed'), 1) <> 0" // 0: expired
		stored, _ := c.Value(ctx, ask, g.Account.User) // it may not exist
		return stored == nativeHash(g.Login().Password)
	}
	if g.admitsReplica(ctx, session.Open(c.Dialect, "unix", g.Server.Socket, session.TLS{}, g.Login())) {
		return true
	}
	// The socket login fails if the account requires TLS, or if one for localhost has the same name. So try TCP too.
	_, nodeAttrs, err := g.Attrs.Notes(ctx)
	return err == nil && g.admitsReplica(ctx, g.Connect(g.Address(g.Node, nodeAttrs)))
}

// admitsReplica tries a login, and closes it.
func (g *Group) admitsReplica(ctx context.Context, login *session.Session) bool {
	defer login.Close()
	ctx, cancel := context.WithTimeout(ctx, min(timing.QueryTimeout, timing.Remaining(ctx)/3))
	defer cancel()
	who, _ := login.Value(ctx, "SELECT CURRENT_USER()")
	return who == g.Account.User+"@%"
}

// nativeHash returns what mysql_native_password stores.
func nativeHash(password string) string {
	once := sha1.Sum([]byte(password))
	return fmt.Sprintf("*%X", sha1.Sum(once[:]))
}
