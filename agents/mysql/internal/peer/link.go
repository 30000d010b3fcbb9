package peer

import (
	"cmp"
	"context"
	"fmt"
	"net"

	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/mysql/internal/session"
	"systole/agents/mysql/internal/timing"
)

// This file builds the settings with which one server connects to another, and diagnoses why it cannot.

// ChangeMaster returns the CHANGE MASTER statement that makes the local server replicate from host and port.
// offersTLS is the answer of [Group.OffersTLS] for that server.
func (g *Group) ChangeMaster(host, port string, offersTLS bool) string {
	change := fmt.Sprintf(dialect.ChangeSource[g.Server.Dialect], session.Quote(host), port,
		session.Quote(g.Account.User), session.Quote(g.Login().Password))
	if !g.TLS.Require && offersTLS {
		return change + ", " + dialect.UnverifiedTLS[g.Server.Dialect]
	}
	if !g.TLS.Require {
		return change + ", " + dialect.WithoutTLS[g.Server.Dialect]
	}
	change += ", " + dialect.RequiredTLS[g.Server.Dialect]
	for _, file := range []struct{ name, path string }{{"CA", g.TLS.CA}, {"CERT", g.TLS.Cert}, {"KEY", g.TLS.Key}} {
		if file.path != "" {
			change += ", " + dialect.SourceTLS[g.Server.Dialect] + "_" + file.name + "=" + session.Quote(file.path)
		}
	}
	return change
}

// OffersTLS reports whether the server at addr accepts connections with TLS.
func (g *Group) OffersTLS(ctx context.Context, addr string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, timing.QueryTimeout)
	defer cancel()
	c := g.Connect(addr)
	defer c.Close()
	return c.OffersTLS(ctx)
}

// Address returns host:port of a node's instance. The host is the attribute RSC_mysql_master_IP, or else the node's name.
func (g *Group) Address(node string, nodeAttrs attrs.NodeAttrs) string {
	return net.JoinHostPort(g.host(node, nodeAttrs), g.Port)
}

func (g *Group) host(node string, nodeAttrs attrs.NodeAttrs) string {
	return cmp.Or(nodeAttrs[node][g.Attrs.Resource()+"_mysql_master_IP"], node)
}

// Link returns how the others connect to this node's instance.
func (g *Group) Link(nodeAttrs attrs.NodeAttrs) optionfile.Link {
	return optionfile.Link{Host: g.host(g.Node, nodeAttrs), Port: g.Port}
}

// LinkBlocker names the setting of this node's server that keeps other instances from connecting to it; "" if none is found.
func (g *Group) LinkBlocker(ctx context.Context, c *session.Session) string {
	variables, _ := c.Show(ctx, "VARIABLES", optionfile.LinkVariables...) // on error, no blocker is found
	set := optionfile.Settings{}
	for name, value := range variables {
		set.Set(name, value)
	}
	_, nodeAttrs, _ := g.Attrs.Notes(ctx) // on error, the node's name is its address
	if err := set.LinkBlocker(g.Link(nodeAttrs)); err != nil {
		return fmt.Sprintf("on %s, %v", g.Node, err)
	}
	return ""
}

// LinkAdvice returns advice for a replica that cannot reach its primary. It checks the local settings, which are most
// likely the primary's too.
func (g *Group) LinkAdvice(ctx context.Context, c *session.Session) string {
	return cmp.Or(g.LinkBlocker(ctx, c), "check the network, name resolution for the primary's node, and the primary's bind-address setting")
}

// Connect opens a session to the instance at addr, with the replication account.
func (g *Group) Connect(addr string) *session.Session {
	return session.Open(g.Server.Dialect, "tcp", addr, g.TLS, g.Login())
}
