package templatecmd

import (
	"os"
	"testing"

	"systole/crm/setup/template"
)

func TestOnlyPHPScriptsAreWrittenForAll(t *testing.T) {
	for text, want := range map[string]os.FileMode{"<?php\n": 0o644, "configure\n": 0o600} {
		f := template.File{Path: t.TempDir() + "/file", Text: text}
		if err := writeWithMode(f); err != nil {
			t.Fatal(err)
		}
		if info, _ := os.Stat(f.Path); info.Mode() != want {
			t.Errorf("%q has the mode %v, want %v", text, info.Mode(), want)
		}
	}
}
