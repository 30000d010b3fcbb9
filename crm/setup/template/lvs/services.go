package lvs

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/admin/change"
	"systole/crm/cib"
	"systole/crm/exit"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

// This file applies --update to the director's parameter services in the CIB. It edits single statements, so that the
// owner's other edits and comments survive. The parameter has this form:
//
//	virtual tcp 192.0.2.10:80 scheduler=wlc; check tcp; real 10.0.0.11:80; real 10.0.0.12:80

const (
	// directorID is the resource that has the parameter.
	directorID = "lvs"
	// drainTimeout lets a removed server's downloads and keep-alive connections end, which nginx limits to an hour.
	drainTimeout = "1h"
)

// editServicesParam returns a copy of the configuration in which the given variables have been applied.
func (v *Values) editServicesParam(config *cib.Element, given form.Answers) (*cib.Element, error) {
	path := []func(*cib.Element) bool{
		func(e *cib.Element) bool { return e.Name() == "resources" },
		func(e *cib.Element) bool { return e.Find(directorID) != nil }, // the clone
		func(e *cib.Element) bool { return e.ID() == directorID },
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
	text, err := v.editServices(param.Get("value"), given)
	if err != nil {
		return nil, err
	}
	return change.With(config, param, param.With("value", text)), nil
}

func isServices(e *cib.Element) bool { return e.Name() == "nvpair" && e.Get("name") == "services" }

func (v *Values) errNoService() error {
	return exit.Errorf(exit.Unsatisfied, "the resource %s no longer has the virtual service %s in its parameter "+
		"services; use crm configure edit", directorID, netip.AddrPortFrom(v.Address, v.Port))
}

// editServices edits each virtual service at the site's address and port (TCP and UDP), and leaves the others alone.
func (v *Values) editServices(text string, given form.Answers) (_ string, err error) {
	found := false
	services := splitBefore(statements(text), func(s string) bool { return word(s, 0) == "virtual" })
	for i, service := range services {
		if at, _ := netip.ParseAddrPort(word(service[0], 2)); at != netip.AddrPortFrom(v.Address, v.Port) {
			continue
		}
		found = true
		if services[i], err = v.editService(service, given); err != nil {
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

// editService applies the given variables to the statements of one virtual service.
func (v *Values) editService(service []string, given form.Answers) ([]string, error) {
	// Each part is a statement with the checks and comments after it, so a server's own check stays with it.
	parts := splitBefore(service, func(s string) bool { return word(s, 0) != "check" && word(s, 0) != "" })
	head := parts[0]
	if _, isGiven := given[schedulerVariable]; isGiven {
		head[0] = withOption(head[0], "scheduler", string(v.Scheduler))
	}
	if _, isGiven := given[template.CheckVariable]; isGiven {
		head = slices.DeleteFunc(head, func(s string) bool { return word(s, 0) == "check" })
		head = slices.Insert(head, 1, indentOf(service[len(service)-1])+"check "+string(v.Checked()))
	}
	parts[0] = head
	if _, isGiven := given[serversVariable]; !isGiven {
		return slices.Concat(parts...), nil
	}
	var kept [][]string
	added, end := slices.Clone(v.Servers), 0 // end is the index after the last real server in kept
	for _, part := range parts {
		switch server, isReal := realServer(part[0]); {
		case !isReal:
			kept = append(kept, part)
		case slices.Contains(v.Servers, server):
			kept = append(kept, part)
			added, end = slices.DeleteFunc(added, func(a netip.Addr) bool { return a == server }), len(kept)
		case !strings.Contains(head[0], "drain-timeout="): // the server is removed
			head[0] = withOption(head[0], "drain-timeout", drainTimeout)
		}
	}
	if end == 0 {
		return nil, exit.Errorf(exit.Unsatisfied, "servers: none of the present real servers would stay, so nobody "+
			"would be served until a new one passes its check; add the new ones first, and then remove the old ones")
	}
	var lines []string
	for _, server := range added {
		lines = append(lines, fmt.Sprint(indentOf(kept[end-1][0]), "real ", netip.AddrPortFrom(server, v.Port)))
	}
	return slices.Concat(slices.Insert(kept, end, lines)...), nil
}

// statements splits a text as the director does. Each statement keeps its indentation and its comment.
func statements(text string) (all []string) {
	var quote byte // '#' within a comment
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
