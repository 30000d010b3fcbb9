package template

import (
	"path"
	"regexp"
	"strings"
)

// This file reads what the web server's files say today. Their owner may have edited them, so the saved answers do not tell.

// Served is how the web server publishes an own site.
type Served struct {
	// Root and TLSRoot are the document roots for HTTP and HTTPS, relative to the site's directory.
	Root, TLSRoot string
	// Rules is the configuration without its comments.
	Rules string
}

// ClosesInstaller says whether the web server refuses WordPress's installer.
func (s Served) ClosesInstaller() bool { return strings.Contains(s.Rules, installerPattern) }

// ReadServed reads the web server's files. read returns "" for a file that does not exist.
func (l Lamp) ReadServed(read func(path string) (string, error)) (Served, error) {
	plain, err := read(webFiles[l.values["web"]][0].path)
	root := rootIn(plain, l.values["webroot"])
	s := Served{Root: root, TLSRoot: root, Rules: regexp.MustCompile(`(?m)^\s*#.*`).ReplaceAllString(plain, "")}
	if err != nil || l.Nginx {
		return s, err
	}
	secure, err := read(apacheTLSFile.path)
	s.TLSRoot = rootIn(secure, root)
	return s, err
}

func rootIn(config, otherwise string) string {
	m := regexp.MustCompile(`(?m)^\s*(?i:DocumentRoot|root)\s+["']?` + ownDir + `(/[^\s"';]*)?[\s"';]`).FindStringSubmatch(config)
	if m == nil {
		return otherwise
	}
	return path.Join(".", path.Clean("/"+m[1]))
}
