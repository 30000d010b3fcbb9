package peer

import (
	"cmp"
	"context"
	"fmt"
	"net"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/option"
	"systole/agents/mysql/internal/session"
)

// This file says how one server connects to another, and why it cannot.

// ChangeMaster is the statement that says where to fetch from, and how.
func (g *Group) ChangeMaster(host, port string) string {
	change := fmt.Sprintf(dialect.ChangeSource[g.Server.Dialect], session.Quote(host), port,
		session.Quote(g.Account.User), session.Quote(g.Login().Password))
	if !g.TLS.Require {
		return change + ", " + dialect.OptionalTLS[g.Server.Dialect]
	}
	change += ", " + dialect.RequiredTLS[g.Server.Dialect]
	for _, file := range []struct{ name, path string }{{"CA", g.TLS.CA}, {"CERT", g.TLS.Cert}, {"KEY", g.TLS.Key}} {
		if file.path != "" {
			change += ", " + dialect.SourceTLS[g.Server.Dialect] + "_" + file.name + "=" + session.Quote(file.path)
		}
	}
	return change
}

// Address is where a node's instance answers: the node's name, or the attribute
// that ocf:heartbeat:mysql has for it.
func (g *Group) Address(node string, kept map[string]map[string]string) string {
	return net.JoinHostPort(cmp.Or(kept[node][g.Attrs.Resource()+"_mysql_master_IP"], node), g.Port)
}

// LinkObstacle names the setting of this node's server that keeps other instances from connecting to it; "" if none is found.
func (g *Group) LinkObstacle(ctx context.Context, c *session.Session) string {
	rows, err := c.Rows(ctx, "SELECT @@global.skip_networking AS closed, @@global.port AS port, @@global.require_secure_transport AS tls")
	switch {
	case err != nil:
	case option.IsOn(rows[0]["closed"]):
		return "skip-networking is set on " + g.Node + ", which prevents replication: remove that setting on all nodes"
	case rows[0]["port"] != g.Port:
		return fmt.Sprintf("the server on %s has port=%s, but replication_port is %s: make them the same", g.Node,
			rows[0]["port"], g.Port)
	case option.IsOn(rows[0]["tls"]) && !g.TLS.Require:
		return "require_secure_transport is ON on " + g.Node + ", so replicas must connect over TLS: set replication_require_ssl=true"
	}
	return ""
}

// LinkAdvice is for a replica that does not reach its primary, which is most likely set as it is itself.
func (g *Group) LinkAdvice(ctx context.Context, c *session.Session) string {
	return cmp.Or(g.LinkObstacle(ctx, c), "check the network, name resolution for the primary's node, and the primary's bind-address setting")
}

// Connect is a session at another instance.
func (g *Group) Connect(addr string) *session.Session {
	return session.Open(g.Server.Dialect, "tcp", addr, g.TLS, g.Login())
}
