package jobs

import (
	"slices"
	"strings"

	"systole/resources"
)

// This file parses cron tables, as in crontab(5), and moves lines from one to another.

// tableLine is a variable, a job, or neither.
type tableLine struct {
	text       string
	isVariable bool
	// These are set for a job.
	schedule, user, command string
}

// parseTable parses each line of a table. owner is the user of a crontab, and "" if the lines name their users.
func parseTable(text, owner string) (lines []tableLine) {
	for text := range strings.Lines(text) {
		line := tableLine{text: strings.TrimSuffix(text, "\n"), user: owner}
		first, rest := cutFields(line.text, 1)
		switch {
		case first == "" || first[0] == '#':
		case first[0] == '@':
			line.schedule, line.command = first, rest
		case strings.ContainsAny(first[:1], "*0123456789"):
			line.schedule, line.command = cutFields(line.text, 5)
		default:
			line.isVariable = strings.Contains(line.text, "=")
		}
		if owner == "" {
			line.user, line.command = cutFields(line.command, 1)
		}
		lines = append(lines, line)
	}
	return lines
}

// cutFields cuts a text after some fields.
func cutFields(text string, count int) (fields, rest string) {
	const blanks = " \t"
	text = strings.TrimLeft(text, blanks)
	rest = text
	for range count {
		rest = strings.TrimLeft(rest[strings.IndexAny(rest+" ", blanks):], blanks)
	}
	return strings.TrimRight(text[:len(text)-len(rest)], blanks), rest
}

// Split takes the [Job.Lines] out of the text of the job's source. It returns the text that stays, with a comment in
// place of each, and the text for /etc/cron.d, in which each comes after the same variables as before.
func (j Job) Split(text string) (stays, moves string) {
	owner := resources.CrontabUser(j.Source)
	var variables string // those that no moved line has needed yet
	for i, line := range parseTable(text, owner) {
		if line.isVariable {
			variables += line.text + "\n"
		}
		if !slices.Contains(j.Lines, i+1) {
			stays += line.text + "\n"
			continue
		}
		if owner != "" {
			line.text = line.schedule + " " + owner + " " + line.command
		}
		stays += "# This job has moved to " + j.Name + ".\n"
		moves, variables = moves+variables+line.text+"\n", ""
	}
	return stays, moves
}
