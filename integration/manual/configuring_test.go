package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"systole/crm/admin/goldentest"
)

const configuring = "docs/configuring.md"

// example matches an indented block of commands, and the fenced block with their output if one follows.
var example = regexp.MustCompile("\n\n((?:    .*\n)+)(\n```text\n((?s:.*?))```\n)?")

// The commands of the guide to configuring must work in their order, and print what the page shows.
func TestConfiguring(t *testing.T) {
	t.Chdir(top)
	r := reader{t, t.TempDir(), "."}
	page, shown := read(t, configuring), 0
	current := example.ReplaceAllStringFunc(page, func(text string) string {
		m := example.FindStringSubmatch(text)
		commands, shows, want := m[1], m[2] != "", m[3]
		got, err := r.types("set -e" + strings.ReplaceAll("\n"+commands, "\n    ", "\n"))
		if err != nil || !shows && (strings.Contains(got, "WARNING") || strings.Contains(got, "ERROR")) {
			t.Fatalf("%s%v:\n%s", commands, err, got)
		}
		if !shows {
			return text
		}
		shown++
		if got != want && !goldentest.Rewrite() {
			t.Errorf("%sprints\n%sbut the page shows\n%sRun make golden, and check the text around the output.", commands, got, want)
		}
		return "\n\n" + commands + "\n```text\n" + got + "```\n"
	})
	if all := strings.Count(page, "```text"); shown != all || shown == 0 {
		t.Errorf("%d of %d outputs were compared: each must directly follow its commands", shown, all)
	}
	if goldentest.Rewrite() {
		if err := os.WriteFile(configuring, []byte(current), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
