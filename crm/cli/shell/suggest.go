package shell

import (
	"maps"
	"slices"
	"strings"

	"systole/resources/plaintext"
)

// This file suggests commands for an unknown word ("did you mean …?"). A suggestion is only printed, never run.

// synonyms maps words that users try, but that are not commands, to the commands they probably want.
var synonyms = map[string][]string{
	"failover":   {"crm cluster drill", "crm resource move"},
	"switchover": {"crm resource move", "crm node standby"},
	"log":        {"crm history events"},
	"logs":       {"crm history events"},
	"why":        {"crm explain"},
	"wordpress":  {"crm template lamp-pair"},
}

// suggestion returns the hint for an unknown word at level c. It prefers the same word at another level, then a similar
// word at this level, then a similar word anywhere.
func (c *Command) suggestion(word string) string {
	root := c
	for root.parent != nil {
		root = root.parent
	}
	commandsByWord := map[string][]string{}
	root.index(commandsByWord)
	maps.Copy(commandsByWord, synonyms)
	candidates := commandsByWord[word]
	if near := plaintext.Nearest(word, c.names()); candidates == nil && near != "" {
		candidates = []string{near}
	}
	if candidates == nil {
		candidates = commandsByWord[plaintext.Nearest(word, slices.Collect(maps.Keys(commandsByWord)))]
	}
	if candidates == nil {
		return strings.Join(append([]string{"crm help"}, c.path()...), " ") + " lists the commands"
	}
	const shown = 3
	slices.SortStableFunc(candidates, func(a, b string) int { return strings.Count(a, " ") - strings.Count(b, " ") })
	return "did you mean " + strings.Join(candidates[:min(len(candidates), shown)], " or ") + "?"
}

// index lists the public commands below a level under their last word and their aliases.
func (c *Command) index(known map[string][]string) {
	for _, s := range c.public() {
		if s.isLevel() && c.Name == "configure" { // "configure cib" and "configure ra" repeat top-level commands
			continue
		}
		last := s.Name[strings.LastIndex(s.Name, " ")+1:]
		for _, word := range append([]string{last}, s.Aliases...) {
			known[word] = append(known[word], "crm "+strings.Join(s.path(), " "))
		}
		s.index(known)
	}
}
