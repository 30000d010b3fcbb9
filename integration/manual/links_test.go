package main

import (
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
)

// pages returns all pages of the source tree.
func pages(t *testing.T) []string {
	t.Helper()
	var all []string
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (path == "bin" || path == "build" || path == ".git" || d.Name() == "testdata"):
			return filepath.SkipDir
		case filepath.Ext(path) == ".md" && d.Name() != "NOTICES.md": // licence texts of others
			all = append(all, path)
		}
		return nil
	})
	if err != nil || len(all) < 30 {
		t.Fatalf("%d pages: %v", len(all), err)
	}
	return all
}

var link = regexp.MustCompile(`\]\(([^()\s]+)\)`)

// Every link within the source tree must lead to a file, and to an existing heading in it.
func TestLinks(t *testing.T) {
	t.Chdir(top)
	headings := map[string]map[string]bool{}
	for _, page := range pages(t) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(text), "\n") {
			for _, m := range link.FindAllStringSubmatch(line, -1) {
				to, err := url.Parse(m[1])
				if err != nil {
					t.Errorf("%s:%d: %v", page, i+1, err)
					continue
				}
				if to.Scheme != "" {
					continue
				}
				target := page
				if to.Path != "" {
					target = filepath.Join(filepath.Dir(page), to.Path)
				}
				if _, err := os.Stat(target); err != nil {
					t.Errorf("%s:%d: there is no file for the link %s", page, i+1, m[1])
					continue
				}
				if installed(page) && !installed(target) {
					t.Errorf("%s:%d: the package lacks %s; name the file without a link", page, i+1, target)
				}
				if to.Fragment == "" {
					continue
				}
				if headings[target] == nil {
					headings[target] = anchors(t, target)
				}
				if !headings[target][to.Fragment] {
					t.Errorf("%s:%d: %s has no heading #%s", page, i+1, target, to.Fragment)
				}
			}
		}
	}
}

// installed says whether make install puts a file at the same path below /usr/share/doc/systole.
var installed = regexp.MustCompile(`^(README\.md|CHANGELOG\.md|LICENSE|docs|conf/examples)(/|$)`).MatchString

// The manual's index must lead to every page.
func TestIndex(t *testing.T) {
	t.Chdir(top)
	index := read(t, "docs/README.md")
	for _, page := range written(t) {
		name, inManual := strings.CutPrefix(page, "docs/")
		if inManual && name != "README.md" && !strings.Contains(index, "]("+name+")") {
			t.Errorf("docs/README.md has no link to %s", name)
		}
	}
}

// anchors returns the names that links use for the headings of a page.
func anchors(t *testing.T, page string) map[string]bool {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if title := strings.TrimLeft(line, "#"); title != line && strings.HasPrefix(title, " ") {
			all[anchor(strings.TrimSpace(title))] = true
		}
	}
	return all
}

func anchor(title string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, title)
}
