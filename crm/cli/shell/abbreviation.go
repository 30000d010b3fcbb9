package shell

import (
	"slices"
	"strings"
)

// This file expands abbreviated commands ("conf sh"). A new command must never make a released abbreviation ambiguous.

// additions lists the commands added after each release, newest first. "make released" fails if a needed entry is missing.
var additions = [][]string{
	{"cluster standalone"},                            // after 1.3.0
	{"database", "site schedule", "template service"}, // after 1.1.0
	{"cluster copy", "cluster diff", "cluster drill", "cluster fencing", "cluster form", "import cib", "resource reload", "site backup", "site https", "site import", "site restore"}, // after 1.0.0
	{ // after 0d195e4
		"cluster address", "cluster disable", "cluster enable", "cluster link", "cluster restart", "cluster run", "cluster start", "cluster stop",
		"cluster wait_for_startup", "console accounts", "health", "import piranha", "template lamp-pair", "template lvs-pair", "template vip",
	},
	{"alert", "console", "lvs tell", "monitor", "report"}, // after fe024cc
}

// abbreviated returns the command that word abbreviates. It removes the newer commands, release by release, until only one
// candidate is left. So "cluster sta" keeps its old meaning although "cluster start" was added later. If word was never
// unambiguous, it returns all commands that word could stand for today.
func abbreviated(word string, commands []*Command) []*Command {
	released := slices.Clone(commands)
	for _, added := range additions {
		released = slices.DeleteFunc(released, func(c *Command) bool { return slices.Contains(added, strings.Join(c.path(), " ")) })
		meant := expansions(word, released)
		if len(meant) == 1 {
			return meant
		}
	}
	return expansions(word, commands)
}

// expansions returns the commands that begin with word, or else those that have its letters in order (cfg: configure).
func expansions(word string, commands []*Command) []*Command {
	var byPrefix, byLetters []*Command
	for _, c := range commands {
		if strings.HasPrefix(c.Name, word) {
			byPrefix = append(byPrefix, c)
		}
		if len(word) > 1 && word[0] == c.Name[0] && subsequence(word, c.Name) {
			byLetters = append(byLetters, c)
		}
	}
	if len(byPrefix) > 0 {
		return byPrefix
	}
	return byLetters
}
