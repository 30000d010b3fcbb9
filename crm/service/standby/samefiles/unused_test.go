package samefiles

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestWhatIsNoDifference(t *testing.T) {
	for script, want := range map[string]string{
		"touch web.conf.orig web.conf-2026-01-31 web.conf.bak2 web.conf_old conf.d/a.conf.disabled; cp -r sites sites.old": "",
		"touch conf.d/local-a.conf":                  "",
		"touch web.conf.local old.conf":              "old.conf web.conf.local",
		"touch sites/shop.orig":                      "shop.orig",
		"touch blog.old; ln -s ../blog.old sites/to": "blog.old to",
	} {
		s := newSite(t)
		for _, node := range []string{"a", "b"} {
			s.sh(node, "cd etc/web; mkdir sites conf.d; touch sites/shop; echo 'include /etc/web/sites/*; include conf.d/*.conf; allow * # web.conf.orig' >web.conf")
		}
		s.sh("a", "cd etc/web; "+script)
		var got []string
		for _, d := range s.diff(Request{})[0].Differences {
			got = append(got, filepath.Base(d.Path))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}
}

func FuzzWords(f *testing.F) {
	f.Add([]byte("location /a { root \"/var/www\"; } # /b\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, word := range Words(text) {
			if word == "" || strings.ContainsAny(word, "# \n\x00") {
				t.Errorf("%q has the word %q", text, word)
			}
		}
	})
}
