package shell

import (
	"slices"
	"strings"
)

// This file finds the command that an abbreviation stands for. A new command never takes an abbreviation away from a released one.

// additions are the commands that came after each release, newest first. "make released" fails if one that matters is missing.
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

// abbreviated returns what a word meant in the latest release in which it was unambiguous; otherwise, all that it could mean today.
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

// expansions are the commands that begin with a word, or else those that have its letters in their order (cfg: configure).
func expansions(word string, commands []*Command) []*Command {
	var begins, within []*Command
	for _, c := range commands {
		if strings.HasPrefix(c.Name, word) {
			begins = append(begins, c)
		}
		if len(word) > 1 && word[0] == c.Name[0] && subsequence(word, c.Name) {
			within = append(within, c)
		}
	}
	if len(begins) > 0 {
		return begins
	}
	return within
}
