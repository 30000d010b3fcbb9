package footprint

import (
	"path/filepath"
	"testing"
)

func TestPackagesOfThisMachine(t *testing.T) {
	if Program("dpkg-query") == "" && Program("rpm") == "" {
		t.Skip("this machine has neither dpkg nor rpm")
	}
	own := filepath.Join(t.TempDir(), "own")
	got, err := new(Packages).Of(t.Context(), "/usr/bin/bash", own)
	if bash := got["/usr/bin/bash"]; err != nil || bash.Name != "bash" || bash.Version == "" || bash.Config == nil || got[own].Name != "" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func FuzzParsePackage(f *testing.F) {
	f.Add("app 1:2.0-1\n /etc/app.conf 0123\n /etc/old 0123 obsolete\n(contains no files)\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, path := range parsePackage(text).Config {
			if !filepath.IsAbs(path) {
				t.Errorf("%q has the file %q", text, path)
			}
		}
	})
}
