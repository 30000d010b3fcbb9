package site

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"systole/agents/support/nofollow"
	"systole/agents/website"
	"systole/crm/api/exit"
)

// This file refuses a site of which this web server would publish files that its old server kept private.

func (s Site) docroot(tree string) string { return filepath.Join(tree, s.Served.Root) }

func hasIndex(dir string) bool {
	pages, _ := fs.Glob(os.DirFS(dir), "index.*") // the pattern is valid
	return pages != nil
}

// checkExposure checks that the web server's document root and rules fit tree, the directory that is to become www.
func (s Site) checkExposure(tree string) error {
	if s.Force {
		return nil
	}
	if err := checkRoot(tree, s.Served.Root); err != nil {
		return err
	}
	usesTLS := s.HasCertificate() || exists(s.path(incomingDir, tlsDir))
	if usesTLS && s.Served.TLSRoot != s.Served.Root {
		return exit.Errorf(exit.Unsafe, "HTTPS would serve another directory than HTTP; on both machines, correct DocumentRoot in systole-site-tls.conf")
	}
	if s.Nginx {
		return s.checkProtectedFolders(s.docroot(tree))
	}
	return nil
}

// checkRoot checks that served, the document root relative to tree, is where the application expects it.
func checkRoot(tree, served string) error {
	const remedy = "first run crm template lamp-pair --update webroot=%s, or go on regardless with crm -F"
	public := website.PublicDir(tree)
	docroot := filepath.Join(tree, served)
	switch {
	case public != "" && docroot == tree:
		return exit.Errorf(exit.Unsafe, "the web server would publish all of this application, but its document root is %s/; "+remedy, public, public)
	case docroot != tree && !hasIndex(docroot) && served != public:
		return exit.Errorf(exit.DataErr, "the document root is %s/, where this application has no index.php; "+remedy, served, cmp.Or(public, "."))
	}
	return nil
}

// checkProtectedFolders refuses folders outside wp-content that only an .htaccess protects, because nginx ignores that file.
func (s Site) checkProtectedFolders(docroot string) error {
	var rules []string
	err := filepath.WalkDir(docroot+"/", func(dir string, entry fs.DirEntry, err error) error { // io/fs refuses names that are not UTF-8
		path := strings.TrimPrefix(dir, docroot+"/")
		switch {
		case err != nil:
			return err
		case path == contentDir && entry.IsDir():
			return fs.SkipDir
		case path == "" || !entry.IsDir():
			return nil
		// Skip hidden directories, and those for which nginx already has a location rule.
		case strings.HasPrefix(entry.Name(), "."), strings.Contains(s.Served.Rules, " /"+path+"/ "):
			return fs.SkipDir
		}
		if text, _ := nofollow.ReadFile(filepath.Join(dir, ".htaccess")); deniesFolder(string(text)) { // most have none
			rules = append(rules, "location ^~ /"+path+"/ { return 403; }")
			return fs.SkipDir
		}
		return nil
	})
	if err != nil || rules == nil {
		return err
	}
	return exit.Errorf(exit.Unsafe, "nginx would publish folders that an .htaccess closes; add these lines to systole-site.conf on both machines, "+
		"or go on regardless with crm -F:\n    %s", strings.Join(rules, "\n    "))
}

// deniesFolder reports whether an .htaccess denies access to its whole folder.
func deniesFolder(htaccess string) bool {
	if htaccess == "" {
		return false
	}
	forSomeFiles := regexp.MustCompile(`(?is)<Files(Match)?\s[^>]*\w[^>]*>.*?</Files`)
	denies := regexp.MustCompile(`(?im)^\s*(deny\s+from\s+all|require\s+(all\s+denied|valid-user))`)
	return denies.MatchString(forSomeFiles.ReplaceAllString(htaccess, ""))
}

// warnOfArchives warns of archives in the document root. They may be intended downloads, so they are not refused.
func (s Site) warnOfArchives(tree string) {
	archive := regexp.MustCompile(`(?i)\.(zip|tar|tgz|tar\.\w+|7z|rar)$`)
	entries, _ := os.ReadDir(s.docroot(tree)) // this is only advice
	for _, e := range entries {
		if archive.MatchString(e.Name()) {
			s.Notify("Visitors may be able to download " + e.Name() + "; if it is private, move it out of " + s.docroot(s.path(ownDir)) + ".")
		}
	}
}
