package fencesetup

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"systole/crm/api/exit"
	"systole/crm/config/redact"
	"systole/resources/plaintext"
)

// This file parses NAME=VALUE and NODE.NAME=VALUE. No error quotes a value, which may be a misplaced password.

// settings maps each node to its settings, by name.
type settings map[string]map[string]string

var settingName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[a-z][a-z0-9_-]*$`)
})

// reserved are parameters that the user may not set, because the device would then fence differently from how it was tested.
var reserved = []string{"action", "port", "nodename", "pcmk_host_list", "pcmk_host_map", "pcmk_host_check", "pcmk_host_argument"}

// otherLogins are the parameters with which a device logs in without a stored password.
var otherLogins = []string{"identity_file", "password_script", "passwd_script"}

// IsSecret reports whether a setting must be neither on a command line nor in the configuration.
func IsSecret(key, value string) bool {
	name := key[strings.LastIndex(key, ".")+1:]
	secretName := redact.Named(name) || name == "hexadecimal_kg"
	return secretName && value != redact.Reference && !slices.Contains(otherLogins, name)
}

// parse returns each node's settings. NODE.NAME=VALUE overrides NAME=VALUE, which overrides the defaults.
func (k Kind) parse(args, nodes []string) (settings, error) {
	const everyNode = ""
	given := settings{everyNode: {}}
	for _, node := range nodes {
		given[node] = map[string]string{}
	}
	for i, arg := range args {
		key, value, _ := strings.Cut(arg, "=")
		dot := strings.LastIndex(key, ".")
		node, name := key[:max(dot, 0)], key[dot+1:] // a key without a dot gives everyNode
		switch {
		case !settingName().MatchString(name) || value == "" || strings.ContainsFunc(value, unicode.IsControl):
			return nil, exit.Errorf(exit.Usage, "setting %d is not of the form NAME=VALUE or NODE.NAME=VALUE", i+1)
		case given[node] == nil:
			return nil, exit.Errorf(exit.Usage, "%s: there is no node %q to fence; the nodes are %s", key, node, strings.Join(nodes, ", "))
		case IsSecret(key, value):
			return nil, exit.Errorf(exit.Usage, "%s: other users can read the command line; type a password at the prompt or use --password-file, "+
				"and store any other secret with crm resource secret and pass %s=%s", key, name, redact.Reference)
		case slices.Contains(reserved, name):
			return nil, exit.Errorf(exit.Usage, "%s cannot be set here; to name a node's machine on the device, use NODE.plug=NAME", key)
		case given[node][name] != "":
			return nil, exit.Errorf(exit.Usage, "%s is given twice", key)
		case node != everyNode && k.sharedID != "" && !slices.Contains(k.setupOnly, name):
			return nil, exit.Errorf(exit.Usage, "%s: all nodes share one device; use %s=VALUE", key, name)
		}
		given[node][name] = value
	}
	all := settings{}
	for _, node := range nodes {
		all[node] = map[string]string{}
		for _, layer := range []map[string]string{k.defaults, given[everyNode], given[node]} {
			maps.Copy(all[node], layer)
		}
	}
	return all, nil
}

// checkNames refuses a setting that the agent would ignore.
func (p *Plan) checkNames(parameters []string) error {
	known := slices.Concat(parameters, p.Kind.setupOnly)
	for _, node := range p.Nodes {
		for _, name := range slices.Sorted(maps.Keys(p.settings[node])) {
			isClusterParam := p.Kind.agent != "" && strings.HasPrefix(name, "pcmk_")
			if isClusterParam || slices.Contains(known, name) {
				continue
			}
			hint := "crm ra info stonith:" + p.Kind.agent + " lists them"
			if near := plaintext.Nearest(name, known); near != "" {
				hint = "did you mean " + near + "?"
			} else if p.Kind.agent == "" {
				hint = "it has only " + strings.Join(known, ", ")
			}
			return exit.Errorf(exit.Usage, "%s is not one of the settings of %s; %s", name, p.Kind.Name, hint)
		}
	}
	return nil
}

// checkAddresses refuses an ip setting that has a port or is a URL, as happens when it is copied from a browser.
func (p *Plan) checkAddresses() error {
	for _, node := range p.Nodes {
		ip := p.settings[node]["ip"]
		hasPort := strings.Count(ip, ":") == 1 || strings.Contains(ip, "]:")
		if hasPort || strings.ContainsAny(ip, "/@") {
			return exit.Errorf(exit.Usage, "ip must be only a host name or an address; give a port as ipport=NUMBER")
		}
	}
	return nil
}

// promptForRequired asks the user for each required setting that is missing.
func (p *Plan) promptForRequired() error {
	for _, n := range p.Kind.needs {
		answer := ""
		for _, node := range p.Nodes {
			if p.settings[node][n.name] != "" {
				continue
			}
			key := n.name
			if n.perNode {
				key = node + "." + n.name
			}
			if n.perNode || answer == "" {
				answer = p.Person.Ask(key, n.meaning)
			}
			if answer == "" {
				return exit.Errorf(exit.Usage, "%s is missing: %s; add %[1]s=VALUE", key, n.meaning)
			}
			p.settings[node][n.name] = answer
		}
	}
	return p.checkAddresses()
}
