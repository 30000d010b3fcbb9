package keepalived_test

import (
	"strings"
	"testing"

	"systole/crm/setup/importer"
	"systole/crm/setup/importer/keepalived"
)

// Each file includes the next twice. The import is refused, and has opened each include line once.
func TestIncludesThatMultiply(t *testing.T) {
	for _, c := range []struct {
		files      int
		last, want string
	}{
		{30, "", "at most 100000 files"},
		{14, strings.Repeat("# a comment\n", 1000), "limited to 1000000 lines"},
		{14, "# " + strings.Repeat("x", 100_000), "at most 64 MiB"},
	} {
		file := func(name string) importer.File {
			if len(name) == c.files {
				return importer.File{Name: name, Text: c.last}
			}
			return importer.File{Name: name, Text: strings.Repeat("include "+name+"f\n", 2)}
		}
		opened := 0
		r := keepalived.Import(keepalived.Source{File: file("f"), Open: func(_, name string) ([]importer.File, error) {
			opened++
			return []importer.File{file(name)}, nil
		}})
		if r.Err == nil || !strings.Contains(r.Err.Error(), c.want) || opened > 2*c.files {
			t.Errorf("%d files were opened; got %v, want %q", opened, r.Err, c.want)
		}
	}
}
