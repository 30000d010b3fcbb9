package site

import (
	"cmp"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"systole/agents/support/nofollow"
)

// This file maintains the site's URL (WP_HOME and WP_SITEURL) in a wp-config.php that the template has written. Only
// the lines that end with addressMark are changed; the rest of the file belongs to the owner.

const addressMark = "// crm keeps this address current, unless you remove this comment"

func addressLine(name, url string) string { return define(name, url) + " " + addressMark }

func withAddress(php, url string) string {
	for _, name := range []string{"WP_HOME", "WP_SITEURL"} {
		marked := regexp.MustCompile(`(?m)^define\(\s*'` + name + `'.*` + addressMark)
		php = marked.ReplaceAllLiteralString(php, addressLine(name, url))
	}
	return php
}

// templateConfig returns the text of wp-config.php in a directory laid out like the site's, or "" unless it has addressMark.
func (s Site) templateConfig(dir string) string {
	php, _ := nofollow.ReadFile(filepath.Join(s.wordpressIn(dir), configFile)) // other applications have none
	if !strings.Contains(string(php), addressMark) {
		return ""
	}
	return string(php)
}

// SetAddress writes the site's URL into wp-config.php. It leaves an imported site alone.
func (s Site) SetAddress(url string) error { return s.setAddressIn(s.Dir, url) }

func (s Site) setAddressIn(dir, url string) error {
	before := s.templateConfig(dir)
	after := withAddress(before, url)
	if after == before {
		return nil
	}
	root, err := nofollow.OpenRoot(s.wordpressIn(dir))
	if err != nil {
		return err
	}
	defer root.Close()
	return rewriteConfig(root, after)
}

// rewriteConfig replaces wp-config.php atomically, and keeps its owner and mode.
func rewriteConfig(dir *os.Root, text string) error {
	info, err := dir.Stat(configFile)
	if err != nil {
		return err
	}
	next := ".systole-" + rand.Text()
	f, err := dir.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer dir.Remove(next)
	owner := info.Sys().(*syscall.Stat_t)
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Chown(int(owner.Uid), int(owner.Gid)), f.Chmod(info.Mode().Perm()), f.Sync(), f.Close()); err != nil {
		return err
	}
	return dir.Rename(next, configFile)
}

// addressAfterRestore returns the URL for a restored site. The URL in the backup is ignored: the site keeps its current one, or
// gets the HTTPS URL if the site or the backup has a certificate.
func (s Site) addressAfterRestore() string {
	if s.HasCertificate() || exists(s.path(incomingDir, tlsDir)) {
		return s.secureURL()
	}
	return cmp.Or(readSettings(s.templateConfig(s.Dir))["WP_HOME"], "http://"+s.Names[0])
}
