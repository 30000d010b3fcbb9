package shell

import (
	"fmt"
	"strings"

	"systole/crm/cli"
)

// This file prints "crm help", from the fields of each [Command].

const firstSteps = `Something is wrong?  Run "crm health".
New here?            Run "crm cluster init --start", join the other machine as
                     it says, and choose a service from "crm template list".
`

func (sh *Shell) help(c *Command) error {
	out := sh.IO
	if c.parent == nil {
		out.Printf("%s\n\nUsage: crm [options] [level] [command …]\n\n%s", c.Long, firstSteps)
	} else {
		text := c.Short + "."
		if c.Long != "" {
			text += "\n\n" + c.Long
		}
		out.Printf("%s\n\nUsage: %s\n", text, c.usage())
	}
	if len(c.Aliases) > 0 {
		out.Printf("Aliases: %s\n", strings.Join(c.Aliases, ", "))
	}
	for _, section := range c.helpSections() {
		out.Printf("\n%s:\n", section.title)
		for _, s := range section.commands {
			out.Printf("%s\n", s.entry())
		}
	}
	if usages := c.optionUsages(); usages != "" {
		out.Printf("\nOptions:\n%s", usages)
	}
	if c.Example != "" {
		out.Printf("\nExample:\n%s\n", indent(c.Example))
	}
	if c.parent == nil {
		out.Printf("\nFor details, use crm help LEVEL or crm help LEVEL COMMAND.\nCommands can be abbreviated (crm conf sh).\nWithout arguments, crm starts an interactive session.\n")
	}
	return nil
}

// entry formats the command's entry in the help of its level, wrapped to 80 columns.
func (c *Command) entry() string {
	const nameWidth, width = 20, 80
	var lines []string
	line := fmt.Sprintf("%-*s", nameWidth, "  "+c.Name)
	for word := range strings.FieldsSeq(c.Short) {
		if len(line)+1+len(word) > width {
			lines = append(lines, line)
			line = strings.Repeat(" ", nameWidth)
		}
		line += " " + word
	}
	return strings.Join(append(lines, line), "\n")
}

func (c *Command) optionUsages() string {
	if c.parent == nil {
		return cli.OptionUsages(globalFlags(&settings{}))
	}
	return cli.OptionUsages(c.flagSet(new(bool)))
}

func indent(s string) string {
	lines := strings.Split(strings.Trim(s, "\n"), "\n")
	return "  " + strings.Join(lines, "\n  ")
}
