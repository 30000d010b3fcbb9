package incident

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api/problem"
	"systole/crm/view/display"
	"systole/resources/plaintext"
)

// This file formats an incident for terminals and mails: the effect, the cause, the machine, and the command to run.

// Advice is the explanation of one problem. Its command is taken out of the sentences, to be printed on a line of its own.
type Advice struct {
	Sentences []string `json:"sentences,omitempty"`
	// Place says on which node to run the command: "On b:".
	Place   string `json:"place,omitempty"`
	Command string `json:"command,omitempty"`
}

// AdviceOn returns the advice for a problem. It has a command only if one of its sentences says when to run that.
func AdviceOn(p problem.Problem) (a Advice) {
	quoted := `"` + p.Command + `"`
	refer := strings.NewReplacer(". "+quoted, ". The command below", quoted, "the command below")
	for _, sentence := range p.Details() {
		if p.Command != "" && strings.Contains(sentence, quoted) {
			sentence = strings.TrimPrefix(refer.Replace(". "+sentence), ". ")
			a.Place, a.Command = "On "+cmp.Or(p.ActOn, p.SeenBy, "any online node")+":", display.OneLine(p.Command)
		}
		a.Sentences = append(a.Sentences, display.Folded(sentence))
	}
	return a
}

// Layout describes how incidents are written as text.
type Layout struct {
	Now time.Time
	// Width is the column at which lines are wrapped; 0 for no wrapping, so that scripts can search for a phrase.
	Width int
	// Brief shortens the secondary causes to their summaries, unless they need an action of their own.
	Brief bool
}

const maxListed = 3

// Text is an incident with its headline.
func (l Layout) Text(in Incident) string { return l.Headline(in) + l.Body(in) }

// Headline is the severity and the effect.
func (l Layout) Headline(in Incident) string { return l.Wrap("", Lead([]Incident{in})) }

// Body is all that follows the headline.
func (l Layout) Body(in Incident) string {
	text, listed := "", 0
	if !in.Since.IsZero() {
		text = fmt.Sprintf("  Since %s (%s).\n", in.Since.Local().Format(time.DateTime+" MST"), problem.Length(l.Now.Sub(in.Since)))
	}
	for i, p := range in.Causes {
		switch {
		case p.ID() == in.ID():
			text += l.advice("  ", p)
		case i == 0:
			text += l.Wrap("  ", "Cause: "+p.Summary+".") + l.advice("    ", withoutHandling(p))
		case in.implies(p): // not worth a line
		case !l.Brief || in.needsOwnAction(i):
			text += l.Wrap("  ", "Also: "+p.Summary+".") + l.advice("    ", withoutHandling(p))
		default:
			listed++
			if listed <= maxListed {
				text += l.Wrap("  ", "Also: "+p.Summary+".")
			}
		}
	}
	if listed > maxListed {
		text += fmt.Sprintf("  Also: %d more.\n", listed-maxListed)
	}
	return text
}

// implies reports whether the headline makes p obvious: p only says that another part of the failed service has yet to start.
func (in Incident) implies(p problem.Problem) bool {
	return p.ComingUp() && p.Cause == "" && p.Remedy == "" && len(p.Services) <= 1 && in.IsOutage() && in.SharesService(p)
}

// withoutHandling clears p.Handling (whether to wait or to act), which is shown only for the incident's worst cause.
func withoutHandling(p problem.Problem) problem.Problem {
	p.Handling = ""
	return p
}

// needsOwnAction reports whether Causes[cause] needs an action of its own to end the incident.
func (in Incident) needsOwnAction(cause int) bool {
	p := in.Causes[cause]
	isAlike := func(q problem.Problem) bool { return q.Kind == p.Kind && q.Severity == p.Severity }
	return p.Severity == in.Severity && needsAction(p) && !slices.ContainsFunc(in.Causes[:cause], isAlike)
}

func (l Layout) advice(indent string, p problem.Problem) (text string) {
	a := AdviceOn(p)
	for _, sentence := range a.Sentences {
		text += l.Wrap(indent, sentence)
	}
	if a.Command != "" {
		text += indent + a.Place + "\n" + indent + "    " + a.Command + "\n"
	}
	return text
}

// Wrap returns a text as indented lines. It breaks no word, and no quotation that fits on a line, which may be a command.
func (l Layout) Wrap(indent, text string) string {
	text = display.Folded(text)
	if l.Width == 0 {
		return indent + text + "\n"
	}
	return strings.Join(plaintext.Wrap(words(text, l.Width-len(indent)), l.Width, indent, indent), "\n") + "\n"
}

// Fit wraps the lines of a list or table that are too wide, and indents their continuations. A row of a table is broken
// before its last column.
func (l Layout) Fit(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		content := strings.TrimLeft(line, " ")
		indent := line[:len(line)-len(content)]
		switch lastColumn := strings.LastIndex(line, "  "); {
		case l.Width == 0 || columns(line) <= l.Width:
			b.WriteString(line)
		case indent == "" && lastColumn > 0:
			b.WriteString(strings.TrimRight(line[:lastColumn], " ") + "\n" + l.Wrap("  ", line[lastColumn:]))
		default:
			b.WriteString(strings.TrimPrefix(l.Wrap(indent+"  ", content), "  "))
		}
	}
	return b.String()
}

// columns is the width of a line on a terminal.
func columns(line string) (n int) {
	const tabStop = 8
	for _, r := range strings.TrimSuffix(line, "\n") {
		if r == '\t' {
			n += tabStop - n%tabStop
		} else {
			n++
		}
	}
	return n
}

// words splits a text at its spaces, but keeps a quotation together as one word if it has at most longest bytes.
func words(text string, longest int) (all []string) {
	for rest := strings.Fields(text); len(rest) > 0; {
		n := 1
		if strings.HasPrefix(rest[0], `"`) && strings.Count(rest[0], `"`) == 1 { // a quotation begins: find its last word
			n += 1 + slices.IndexFunc(rest[1:], func(word string) bool { return strings.Contains(word, `"`) })
		}
		if len(strings.Join(rest[:n], " ")) > longest {
			n = 1
		}
		all, rest = append(all, strings.Join(rest[:n], " ")), rest[n:]
	}
	return all
}
