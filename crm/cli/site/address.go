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

	"systole/agents/nofollow"
)

// This file keeps the address in a wp-config.php that the template has written. The rest of that file is its owner's.

const addressMark = "// crm keeps this address current, unless you remove this comment"

func addressLine(name, url string) string { return define(name, url) + " " + addressMark }

func withAddress(php, url string) string {
	for _, name := range []string{"WP_HOME", "WP_SITEURL"} {
		marked := regexp.MustCompile(`(?m)^define\(\s*'` + name + `'.*` + addressMark)
		php = marked.ReplaceAllLiteralString(php, addressLine(name, url))
	}
	return php
}

// templateConfig returns the wp-config.php in a directory that is laid out like the site's, or "" unless the template has written it.
func (s Site) templateConfig(dir string) string {
	php, _ := nofollow.ReadFile(filepath.Join(s.wordpressIn(dir), configFile)) // other applications have none
	if !strings.Contains(string(php), addressMark) {
		return ""
	}
	return string(php)
}

// SetAddress tells WordPress its URL. It leaves a site from elsewhere alone.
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

// rewriteConfig keeps the owner and the mode. PHP can read a whole file at every moment.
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

// addressAfterRestore is today's address, whatever the site was called when the backup was made.
func (s Site) addressAfterRestore() string {
	if s.HasCertificate() || exists(s.path(incomingDir, tlsDir)) {
		return s.secureURL()
	}
	return cmp.Or(readSettings(s.templateConfig(s.Dir))["WP_HOME"], "http://"+s.Names[0])
}
