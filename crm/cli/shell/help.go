package shell

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

const firstSteps = `Something is wrong?  Run "crm health".
New here?            Run "crm cluster init --start", join the other machine as
                     it says, and choose a service from "crm template list".
`

// help prints what a command does and how to call it.
func (sh *Shell) help(c *command) error {
	out := sh.io
	if c.parent == nil {
		out.Printf("%s\n\nUsage: crm [options] [level] [command …]\n\n%s", c.long, firstSteps)
	} else {
		text := c.short + "."
		if c.long != "" {
			text += "\n\n" + c.long
		}
		out.Printf("%s\n\nUsage: %s\n", text, c.usage())
	}
	if len(c.aliases) > 0 {
		out.Printf("Aliases: %s\n", strings.Join(c.aliases, ", "))
	}
	for _, ch := range c.chapters() {
		out.Printf("\n%s:\n", ch.title)
		for _, s := range ch.commands {
			out.Printf("%s\n", s.entry())
		}
	}
	if usages := c.optionUsages(); usages != "" {
		out.Printf("\nOptions:\n%s", usages)
	}
	if c.example != "" {
		out.Printf("\nExample:\n%s\n", indent(c.example))
	}
	if c.parent == nil {
		out.Printf("\nFor details, use crm help LEVEL or crm help LEVEL COMMAND.\nCommands can be abbreviated (crm conf sh).\nWithout arguments, crm starts an interactive session.\n")
	}
	return nil
}

// entry is a command in the list of its level, wrapped for a terminal.
func (c *command) entry() string {
	const nameWidth, width = 20, 80
	var lines []string
	line := fmt.Sprintf("%-*s", nameWidth, "  "+c.name)
	for word := range strings.FieldsSeq(c.short) {
		if len(line)+1+len(word) > width {
			lines = append(lines, line)
			line = strings.Repeat(" ", nameWidth)
		}
		line += " " + word
	}
	return strings.Join(append(lines, line), "\n")
}

// optionUsages lists a command's own options.
func (c *command) optionUsages() string {
	fs := pflag.NewFlagSet(c.name, pflag.ContinueOnError)
	if c.parent == nil {
		return globalFlags(&settings{}).FlagUsages()
	}
	if c.changes {
		fs.Bool("dry-run", false, "show what the cluster would do, without committing anything")
	}
	if c.flags != nil {
		c.flags(fs)
	}
	if c.shows != nil {
		outputFlag(fs)
	}
	return fs.FlagUsages()
}

func indent(s string) string {
	lines := strings.Split(strings.Trim(s, "\n"), "\n")
	return "  " + strings.Join(lines, "\n  ")
}
