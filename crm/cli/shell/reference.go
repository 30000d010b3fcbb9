package shell

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// reference renders the help of all commands as a Markdown page of the manual.
func reference(root *Command) string {
	var b strings.Builder
	b.WriteString("# The crm shell\n\n" + root.Long + " Without arguments, `crm` starts an interactive session. `crm help LEVEL COMMAND` prints the same help as this page.\n" +
		"Commands can be abbreviated as long as they are unambiguous. Options of `crm` go before the command:\n\n")
	preformatted(&b, root.optionUsages())
	levelReference(&b, root)
	return b.String()
}

// levelReference describes the commands of a level in a table, and then the levels below.
func levelReference(b *strings.Builder, level *Command) {
	var commands, levels []*Command
	for _, c := range level.public() {
		if c.isLevel() {
			levels = append(levels, c)
		} else {
			commands = append(commands, c)
		}
	}
	byName := func(x, y *Command) int { return cmp.Compare(x.Name, y.Name) }
	slices.SortFunc(commands, byName)
	slices.SortFunc(levels, byName)
	more := ""
	if level.parent != nil && level.Long != "" {
		more = " " + level.Long
	}
	fmt.Fprintf(b, "## %s\n\n%s.%s\n\n| command | description |\n|---|---|\n", strings.TrimSpace("crm "+strings.Join(level.path(), " ")), cmp.Or(level.Short, "Top-level commands"), more)
	for _, c := range commands {
		fmt.Fprintf(b, "| %s | %s |\n", cell("`"+strings.TrimPrefix(c.usage(), "crm ")+"`"), cell(c.described()))
	}
	b.WriteString("\n")
	for _, c := range levels {
		if level.Name != "configure" { // "configure cib" and "configure ra" repeat top-level commands
			levelReference(b, c)
		}
	}
}

// described returns the command's help without the usage line, on one line.
func (c *Command) described() string {
	text := c.Short + "."
	if c.Long != "" {
		text += " " + c.Long
	}
	if len(c.Aliases) > 0 {
		text += " Aliases: " + strings.Join(c.Aliases, ", ") + "."
	}
	for line := range strings.Lines(c.optionUsages()) {
		usage, meaning, _ := strings.Cut(strings.TrimSpace(line), "   ")
		text += "<br>`" + usage + "` " + strings.TrimSpace(meaning)
	}
	for line := range strings.Lines(strings.TrimSpace(c.Example)) {
		text += "<br>Example: `" + strings.TrimSpace(line) + "`"
	}
	return text
}

// cell escapes text for a cell of a Markdown table.
func cell(s string) string {
	return strings.ReplaceAll(strings.ReplaceAll(s, "\n", " "), "|", `\|`)
}

func preformatted(b *strings.Builder, text string) {
	for line := range strings.Lines(text) {
		b.WriteString("    " + strings.TrimRight(line, "\n") + "\n")
	}
	b.WriteString("\n")
}
