package local

import (
	"errors"
	"os"
	"testing"

	"systole/crm/setup/template"
)

func TestAnswersArePrivate(t *testing.T) {
	dir := t.TempDir()
	step := template.Step{File: template.File{Path: dir + "/vip"}, Record: template.File{Path: dir + "/rendered/vip"}}
	if err := errors.Join(os.WriteFile(step.File.Path, nil, 0o644), CarryOut(t.Context(), nil, step)); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{step.File.Path, step.Record.Path} {
		if info, _ := os.Stat(path); info.Mode() != 0o600 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
	}
}
