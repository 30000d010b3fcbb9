package commandlines

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file derives command lines from the help of the programs, so that an option is tried without being listed here.

// variant is a line of the usages with something added.
type variant struct{ line, addition string }

// optionLine matches an option in a help text: its letter, its name, and the type of its value.
var optionLine = regexp.MustCompile(`(?m)^ {2,6}(?:(-.), )?(--[\w-]+)( \S+)?(?:  |$)`)

// notAdded are options that replace the command, or keep it from ending.
var notAdded = []string{"--help", "--help-all", "--version", "--daemonize", "--external-agent"}

func optionOf(word string) string {
	name, _, _ := strings.Cut(word, "=")
	return name
}

// options returns what any release lists in answer to these lines, each as a word that can be given.
func (b *bench) options(t *testing.T, releases []release, tool string, helps ...string) []string {
	words := map[string]string{}
	for _, r := range releases {
		for _, help := range helps {
			for _, m := range optionLine.FindAllStringSubmatch(b.run(t, r, tool, help).out, -1) {
				words[m[2]] = m[2]
				needsValue := m[3] != "" && m[3] != " count" && !strings.Contains(m[3], "[=")
				if needsValue {
					words[m[2]] += "=x"
				}
			}
		}
	}
	for word := range strings.FieldsSeq("--output-as=xml --output-to=- " + usages[tool].values) {
		if words[optionOf(word)] != "" {
			words[optionOf(word)] = word
		}
	}
	for _, name := range notAdded {
		delete(words, name)
	}
	return slices.Sorted(maps.Values(words))
}

// variants returns line i of a tool as it is, with a stray word, and with each option.
func (b *bench) variants(t *testing.T, releases []release, tool string, i int) []variant {
	line := usages[tool].lines[i]
	all := []variant{{line, "nothing"}, {line + " stray", "word"}}
	for _, word := range b.additions(t, releases, tool, i) {
		all = append(all, variant{line + " " + word, optionOf(word)})
	}
	for word := range strings.FieldsSeq(usages[tool].unlisted) {
		all = append(all, variant{line + " " + word, optionOf(word)})
	}
	if tool == "crm" {
		command := strings.TrimPrefix(line, live)
		place := strings.TrimSuffix(line, command)
		for _, word := range b.options(t, releases, tool, "help") {
			all = append(all, variant{place + word + " " + command, "crm " + optionOf(word)})
		}
	}
	return all
}

// manyCommands is the number of lines above which not every pair of commands is tried.
const manyCommands = 20

// additions returns the options to put after line i. In a large tool, the only other commands among them are the first and the next.
func (b *bench) additions(t *testing.T, releases []release, tool string, i int) []string {
	lines := usages[tool].lines
	if tool == "crm" {
		return b.options(t, releases, tool, "help "+strings.TrimPrefix(lines[i], live))
	}
	options := b.options(t, releases, tool, "--help", "--help-all")
	if len(lines) <= manyCommands {
		return options
	}
	var commands []string
	for _, line := range lines {
		commands = append(commands, optionOf(strings.Fields(strings.TrimPrefix(line, live))[0]))
	}
	tried := []string{commands[0], commands[(i+1)%len(commands)]}
	return slices.DeleteFunc(options, func(word string) bool {
		return slices.Contains(commands, optionOf(word)) && !slices.Contains(tried, optionOf(word))
	})
}
