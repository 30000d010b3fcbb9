package shell

import (
	"context"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"

	"systole/crm/config/redact"
)

// This file describes the changes in a draft (a configuration that is edited, but not yet committed) word by word. The
// plan of "crm template" shows them so, because a small change is hard to spot in the text of a whole object.

// Changes returns a line for each object that is added or deleted, and for each changed place in the others, such as
// "vip: params ip=192.0.2.10 becomes ip=192.0.2.20". Secrets are masked.
func (d *Draft) Changes(ctx context.Context) (lines []string, _ error) {
	all, err := d.sh.differences(ctx, d.edit.from, d.edit.draft)
	for _, object := range all {
		before, after := wordsOfObject(object.Before), wordsOfObject(object.After)
		switch {
		case len(before) == 0:
			lines = append(lines, "add "+strings.Join(after, " "))
		case len(after) == 0:
			lines = append(lines, "delete "+object.ID)
		case slices.Equal(before, after) && strings.Contains(object.After, redact.Masked):
			lines = append(lines, object.ID+": a secret value changes")
		default:
			for _, change := range changedWords(before, after) {
				lines = append(lines, object.ID+": "+change)
			}
		}
	}
	return lines, err
}

// wordsOfObject splits an object's text, without its comments and the backslashes that continue its lines.
func wordsOfObject(text string) (words []string) {
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(strings.TrimSpace(line), "# ") {
			words = append(words, strings.Fields(strings.TrimSuffix(strings.TrimSpace(line), `\`))...)
		}
	}
	return words
}

// changedWords describes each run of words that differs, such as "meta gets priority=10".
func changedWords(before, after []string) (changes []string) {
	for _, edit := range lcs.DiffLines(before, after) {
		removed := strings.Join(before[edit.Start:edit.End], " ")
		added := strings.Join(after[edit.ReplStart:edit.ReplEnd], " ")
		switch section := sectionAt(before[:edit.Start]); {
		case removed == "":
			changes = append(changes, section+"gets "+added)
		case added == "":
			changes = append(changes, section+"loses "+removed)
		default:
			changes = append(changes, section+removed+" becomes "+added)
		}
	}
	return changes
}

// sectionAt names the part of an object in which some words end, such as "meta " or "op monitor ".
func sectionAt(words []string) string {
	for i, word := range slices.Backward(words) {
		switch {
		case word == "op" && i+1 < len(words):
			return "op " + words[i+1] + " "
		case word == "params", word == "meta", word == "attributes":
			return word + " "
		}
	}
	return ""
}
