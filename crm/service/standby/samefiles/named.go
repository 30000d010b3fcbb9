package samefiles

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"systole/crm/readiness/accounts"
)

// This file reads what the configurations of PHP-FPM and sshd say about accounts.

// PoolAccounts returns the users and groups that PHP-FPM's pools name, if one of the units is PHP-FPM.
func PoolAccounts(ctx context.Context, units, mountPoints []string) (names []accounts.Name) {
	if !slices.ContainsFunc(units, func(unit string) bool { return strings.Contains(unit, "-fpm") }) {
		return nil
	}
	pools := Scope{Patterns: []string{"/etc/php/*/fpm/pool.d/*.conf", "/etc/php-fpm.d/*.conf"}, MountPoints: mountPoints}
	for _, text := range ReadConfiguration(ctx, pools) {
		names = append(names, accountsOfPools(string(text.Contents))...)
	}
	return names
}

func accountsOfPools(text string) (names []accounts.Name) {
	for line := range strings.Lines(text) {
		switch words := Words([]byte(line)); {
		case len(words) < 2:
		case words[0] == "user", words[0] == "listen.owner":
			names = append(names, accounts.User.Named(words[1]))
		case words[0] == "group", words[0] == "listen.group":
			names = append(names, accounts.Group.Named(words[1]))
		}
	}
	return names
}

// KeyFilePatterns returns the values of sshd's AuthorizedKeysFile, in any Match block, and its default.
func KeyFilePatterns(root string) []string {
	patterns := []string{".ssh/authorized_keys"}
	included, _ := filepath.Glob(root + sshDir + "/sshd_config.d/*.conf")
	for _, path := range append(included, root+sshDir+"/sshd_config") {
		for line := range strings.Lines(string(ReadText(path))) {
			if words := Words([]byte(line)); len(words) > 1 && strings.EqualFold(words[0], "AuthorizedKeysFile") {
				patterns = append(patterns, words[1:]...)
			}
		}
	}
	return patterns
}

// KeyFiles returns the paths of a user's own files with SSH keys. It leaves out a file that all users share.
func KeyFiles(patterns []string, user, home string) (paths []string) {
	for _, pattern := range patterns {
		if !filepath.IsAbs(pattern) && !strings.HasPrefix(pattern, "%h") {
			pattern = "%h/" + pattern
		}
		path := filepath.Clean(strings.NewReplacer("%h", home, "%u", user).Replace(pattern))
		isOwn := path != filepath.Clean(pattern) && !strings.HasPrefix(path, "/root/")
		if isOwn && filepath.IsAbs(path) && !strings.ContainsAny(path, `%*?[\{,`) {
			paths = append(paths, path)
		}
	}
	return paths
}
