package shell

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"systole/conf/release"
	"systole/crm/api/exit"
)

// generate implements "crm generate": it prints the manual page, its Markdown version, or a completion script.
func generate(ctx context.Context, c *Call) error {
	switch c.Args[0] {
	case "manual":
		c.IO.Printf("%s", manual(c.root))
		return nil
	case "markdown":
		c.IO.Printf("%s", reference(c.root))
		return nil
	case "bash", "zsh", "fish":
		return completion(ctx, c)
	}
	return exit.Errorf(exit.Usage, "cannot generate %q; use manual, markdown, bash, zsh or fish", c.Args[0])
}

// manual renders crm(8) in troff from the command tree.
func manual(root *Command) string {
	var b strings.Builder
	fmt.Fprintf(&b, ".TH CRM 8 \"\" \"Systole %s\" \"Cluster administration\"\n", release.Version())
	b.WriteString(".SH NAME\ncrm \\- view and manage a high-availability cluster\n.SH SYNOPSIS\n.B crm\n[options] [level] [command ...]\n.SH DESCRIPTION\n")
	b.WriteString(troff(root.Long) + " Without a command, crm starts an interactive session; given only the name of a level, it starts the session at that level. Commands can be abbreviated as long as they are unambiguous.\n")
	b.WriteString("To work on a CIB file or a shadow CIB instead of the running cluster, set the environment variable CIB_file or CIB_shadow, or use the corresponding option.\n.SH OPTIONS\n")
	literal(&b, root.optionUsages())
	b.WriteString(".SH COMMANDS\n")
	section(&b, root)
	b.WriteString(".SH EXIT STATUS\n")
	for _, code := range []exit.Code{exit.OK, exit.Error, exit.InsufficientPriv, exit.Usage, exit.DataErr, exit.Config, exit.Disconnect, exit.Old, exit.NoSuch, exit.Quorum, exit.Unsafe, exit.Exists, exit.NoDC, exit.Timeout} {
		fmt.Fprintf(&b, ".TP\n.B %d\n%s\n", int(code), troff(code.String()))
	}
	b.WriteString(".SH SEE ALSO\nsystoled(8), systole.conf(5)\n")
	return b.String()
}

// section describes the commands of a level, and then those of levels below.
func section(b *strings.Builder, level *Command) {
	list := level.public()
	slices.SortFunc(list, func(x, y *Command) int { return cmp.Compare(x.Name, y.Name) })
	for _, c := range list {
		if c.isLevel() {
			continue
		}
		fmt.Fprintf(b, ".TP\n.B %s\n", troff(c.usage()))
		b.WriteString(troff(c.Short+".") + "\n")
		if c.Long != "" {
			b.WriteString(troff(c.Long) + "\n")
		}
		if len(c.Aliases) > 0 {
			fmt.Fprintf(b, "Aliases: %s.\n", troff(strings.Join(c.Aliases, ", ")))
		}
		literal(b, c.optionUsages())
		if c.Example != "" {
			b.WriteString(".IP\nExample:\n")
			literal(b, c.Example)
		}
	}
	for _, c := range list {
		if c.isLevel() && level.Name != "configure" { // "configure cib" and "configure ra" repeat top-level commands
			fmt.Fprintf(b, ".SS %s\n%s\n", troff("crm "+strings.Join(c.path(), " ")), troff(c.Short+"."))
			section(b, c)
		}
	}
}

// literal writes text as a preformatted block.
func literal(b *strings.Builder, text string) {
	if strings.TrimSpace(text) == "" {
		return
	}
	b.WriteString(".RS\n.nf\n")
	for line := range strings.Lines(text) {
		b.WriteString(troff(strings.TrimRight(line, "\n")) + "\n")
	}
	b.WriteString(".fi\n.RE\n")
}

func troff(s string) string {
	s = strings.NewReplacer(`\`, `\e`, "-", `\-`, "…", "...").Replace(s)
	if strings.HasPrefix(s, ".") || strings.HasPrefix(s, "'") {
		s = `\&` + s
	}
	return s
}
