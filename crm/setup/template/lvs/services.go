package lvs

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/crm/admin/change"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/control/catalog"
	"systole/crm/service/lvs/directorstate"
)

// This file applies changed values to the director's parameter services in the CIB. It edits single statements, so that the
// owner's other edits and comments survive. The parameter has this form:
//
//	virtual tcp 192.0.2.10:80 scheduler=wlc; check tcp; real 10.0.0.11:80; real 10.0.0.12:80

// drainTimeout lets a removed server's downloads and keep-alive connections end, which nginx limits to an hour.
const drainTimeout = "1h"

func (v *Values) directorID() string { return v.Names().ID(catalog.Director) }

// editServicesParam returns a copy of the configuration in which the changes have been made.
func (v *Values) editServicesParam(config *cib.Element, changes serviceChanges, states []directorstate.Node) (*cib.Element, error) {
	path := []func(*cib.Element) bool{
		func(e *cib.Element) bool { return e.Name() == "resources" },
		func(e *cib.Element) bool { return e.Find(v.directorID()) != nil }, // the clone
		func(e *cib.Element) bool { return e.ID() == v.directorID() },
		func(e *cib.Element) bool { return e.IndexFunc(isServices) >= 0 },
		isServices,
	}
	param := config
	for _, matches := range path {
		i := param.IndexFunc(matches)
		if i < 0 {
			return nil, v.errNoService()
		}
		param = param.Children()[i]
	}
	text, err := v.editServices(param.Get("value"), changes, states)
	if err != nil {
		return nil, err
	}
	return change.With(config, param, param.With("value", text)), nil
}

func isServices(e *cib.Element) bool { return e.Name() == "nvpair" && e.Get("name") == "services" }

func (v *Values) errNoService() error {
	return exit.Errorf(exit.Unsatisfied, "the resource %s no longer has the virtual service %s in its parameter "+
		"services; use crm configure edit", v.directorID(), netip.AddrPortFrom(v.Address, v.Port))
}

// editServices edits each virtual service at the site's address and port (TCP and UDP), and leaves the others alone.
func (v *Values) editServices(text string, changes serviceChanges, states []directorstate.Node) (_ string, err error) {
	found := false
	services := splitBefore(statements(text), func(s string) bool { return word(s, 0) == "virtual" })
	for i, service := range services {
		at, _ := netip.ParseAddrPort(word(service[0], 2))
		isOurs := at.Addr() == v.Address || slices.Contains(changes.formerAddresses, at.Addr())
		if !isOurs || at.Port() != v.Port {
			continue
		}
		if at.Addr() != v.Address {
			service[0] = strings.Replace(service[0], word(service[0], 2), netip.AddrPortFrom(v.Address, v.Port).String(), 1)
		}
		found = true
		if services[i], err = v.editService(service, changes, states); err != nil {
			return "", err
		}
	}
	if !found {
		return "", v.errNoService()
	}
	separator := ";"
	if strings.Contains(text, "\n") || strings.Contains(text, " #") { // a comment would swallow a semicolon
		separator = "\n"
	}
	return strings.Join(slices.Concat(services...), separator), nil
}

// editService makes the changes in the statements of one virtual service.
func (v *Values) editService(service []string, changes serviceChanges, states []directorstate.Node) ([]string, error) {
	// Each part is a statement with the checks and comments after it, so a server's own check stays with it.
	parts := splitBefore(service, func(s string) bool { return word(s, 0) != "check" && word(s, 0) != "" })
	head := parts[0]
	if changes.scheduler {
		head[0] = withOption(head[0], "scheduler", string(v.Scheduler))
	}
	if changes.check {
		head = slices.DeleteFunc(head, func(s string) bool { return word(s, 0) == "check" })
		head = slices.Insert(head, 1, indentOf(service[len(service)-1])+"check "+string(v.Checked()))
	}
	parts[0] = head
	if !changes.servers {
		return slices.Concat(parts...), nil
	}

	// Keep the real servers that are still in servers=, drop the others, and add the new ones. "Live" servers get
	// connections now. Dropping any server sets drain-timeout, so that its open connections can finish.
	var kept [][]string
	var keepsLive, removesLive bool
	added := slices.Clone(v.Servers)
	insertAt, indent := 1, " " // new servers go after the last existing one, with the same indentation
	for _, part := range parts {
		server, isReal := realServer(part[0])
		if !isReal {
			kept = append(kept, part)
			continue
		}
		isLive := mayBeLive(states, word(head[0], 1)+" "+netip.AddrPortFrom(v.Address, v.Port).String(), server)
		if slices.Contains(v.Servers, server) {
			kept = append(kept, part)
			keepsLive = keepsLive || isLive
			added = slices.DeleteFunc(added, func(a netip.Addr) bool { return a == server })
		} else {
			removesLive = removesLive || isLive
			if !strings.Contains(head[0], "drain-timeout=") {
				head[0] = withOption(head[0], "drain-timeout", drainTimeout)
			}
		}
		insertAt, indent = len(kept), indentOf(part[0])
	}
	if removesLive && !keepsLive && !changes.serversAreLost {
		return nil, exit.Errorf(exit.Unsatisfied, "servers: this list removes the last real server that is up, so nobody "+
			"would be served; add the new ones first, wait until crm lvs status shows one up, and then remove the old ones")
	}
	var lines []string
	for _, server := range added {
		lines = append(lines, fmt.Sprint(indent, "real ", netip.AddrPortFrom(server, v.Port)))
	}
	return slices.Concat(slices.Insert(kept, insertAt, lines)...), nil
}

// mayBeLive reports whether a real server passes its check and gets new connections of a virtual service. It returns
// true if no active director has reported on that service.
func mayBeLive(states []directorstate.Node, service string, server netip.Addr) bool {
	for _, node := range states {
		for _, d := range node.Directors {
			i := slices.IndexFunc(d.Services, func(v director.Virtual) bool { return v.Service == service })
			if d.Role != control.Active || i < 0 {
				continue
			}
			return slices.ContainsFunc(d.Services[i].Servers, func(s director.Server) bool {
				at, _ := netip.ParseAddrPort(s.Server)
				return at.Addr() == server && s.State == director.StateUp && s.Weight > 0
			})
		}
	}
	return true
}

// statements splits the parameter at newlines, and at semicolons outside quotes and comments, as the director does. Each
// statement keeps its indentation and its comment.
func statements(text string) (all []string) {
	var quote byte // the quote character that is open, '#' within a comment, or 0
	start := 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\n', c == ';' && quote == 0:
			all, start, quote = append(all, text[start:i]), i+1, 0
		case c == '\\' && quote == '"':
			i++
		case c == quote && c != '#':
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case quote == 0 && c == '#' && (i == start || text[i-1] == ' ' || text[i-1] == '\t'):
			quote = c
		}
	}
	return append(all, text[start:])
}

// splitBefore splits a list of statements before each one that fits.
func splitBefore(all []string, fits func(string) bool) (parts [][]string) {
	for _, s := range all {
		if parts == nil || fits(s) {
			parts = append(parts, nil)
		}
		parts[len(parts)-1] = append(parts[len(parts)-1], s)
	}
	return parts
}

// word returns a statement's word by its index, or "". A comment has none.
func word(statement string, i int) string {
	statement, _, _ = strings.Cut(statement, "#")
	if words := strings.Fields(statement); i < len(words) {
		return words[i]
	}
	return ""
}

func indentOf(statement string) string {
	return strings.TrimSuffix(statement, strings.TrimLeft(statement, " \t"))
}

// realServer returns the address in a "real" statement, without its port. isReal is false for other statements.
func realServer(statement string) (server netip.Addr, isReal bool) {
	if at, err := netip.ParseAddrPort(word(statement, 1)); err == nil {
		server = at.Addr()
	} else {
		server, _ = netip.ParseAddr(strings.Trim(word(statement, 1), "[]"))
	}
	return server, word(statement, 0) == "real"
}

// withOption sets NAME=VALUE in a "virtual" statement.
func withOption(virtual, name, value string) string {
	for i := 3; word(virtual, i) != ""; i++ {
		if old := word(virtual, i); strings.HasPrefix(old, name+"=") {
			return strings.Replace(virtual, old, name+"="+value, 1)
		}
	}
	return strings.Replace(virtual, word(virtual, 2), word(virtual, 2)+" "+name+"="+value, 1)
}

// SyncID returns the ID of the IPVS sync daemons. It is the address's last byte, in which the pairs of one /24 network differ.
func (v *Values) SyncID() uint8 {
	if last := v.Address.As16()[15]; last != 0 {
		return last
	}
	return 255 // a standby with ID 0 would accept every pair's connections
}
