package lamp

import (
	"path/filepath"
	"testing"
)

func FuzzRootIn(f *testing.F) {
	f.Add("DocumentRoot \"/srv/site/www/../public/\"\n")
	f.Fuzz(func(t *testing.T, config string) {
		if root := rootIn(config, "."); !filepath.IsLocal(root) {
			t.Errorf("%q is outside the site", root)
		}
	})
}
