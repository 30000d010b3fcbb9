package inspect

import (
	"io/fs"
	"path"
	"regexp"
	"strings"
	"sync"
)

// This file finds the AppArmor profiles that confine web and database servers.

const (
	loadedProfiles = "sys/kernel/security/apparmor/profiles"
	profileDir     = "etc/apparmor.d"
)

// Profile is an AppArmor profile that the kernel enforces.
type Profile struct {
	Name    string   `json:"name"`
	Program string   `json:"program"` // mysqld, mariadbd, apache2, nginx or php-fpm
	File    string   `json:"file"`    // that defines it; empty if none was found
	Local   string   `json:"local"`   // the file that it includes for local rules; empty if there is none
	Rules   []string `json:"rules"`   // the lines of both files
}

var (
	// The kernel does not show to which program a profile attaches, but distributions name a profile after its program.
	enforcedLine = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?m)^((?:\S*[/.])?(mysqld|mariadbd|apache2|nginx|php-fpm)[0-9.*]*) \((?:enforce|kill)\)$`)
	})
	localInclude = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?m)^\s*#?include\s+(?:if exists\s+)?<(local/\w[\w.-]*)>`)
	})
	// A file whose name is not plain would need quoting in a script. AppArmor does not load backup files. Both are skipped.
	plainName  = regexp.MustCompile(`^\w[\w.-]*$`)
	backupName = regexp.MustCompile(`\.(dpkg-\w+|rpmnew|rpmsave|orig|rej)$`)
)

func enforcedProfiles(root fs.FS) (all []Profile) {
	loaded, _ := fs.ReadFile(root, loadedProfiles) // there is none without AppArmor
	for _, match := range enforcedLine().FindAllStringSubmatch(string(loaded), -1) {
		// A child profile or a snap confines another installation of the program.
		if strings.Contains(match[1], "//") || strings.HasPrefix(match[1], "snap.") {
			continue
		}
		p := Profile{Name: match[1], Program: match[2]}
		p.read(root)
		all = append(all, p)
	}
	return all
}

// read finds the profile's files. One that cannot be read counts as empty, so its rules are reported as missing.
func (p *Profile) read(root fs.FS) {
	entries, _ := fs.ReadDir(root, profileDir)
	for _, entry := range entries {
		if !plainName.MatchString(entry.Name()) || backupName.MatchString(entry.Name()) {
			continue
		}
		text, _ := fs.ReadFile(root, path.Join(profileDir, entry.Name()))
		if !declares(string(text), p.Name) {
			continue
		}
		p.File = path.Join("/", profileDir, entry.Name())
		p.Rules = ruleLines(string(text))
		include := localInclude().FindStringSubmatch(string(text))
		if include != nil {
			p.Local = path.Join("/", profileDir, include[1])
			local, _ := fs.ReadFile(root, path.Join(profileDir, include[1]))
			p.Rules = append(p.Rules, ruleLines(string(local))...)
		}
		return
	}
}

func declares(text, profile string) bool {
	for _, line := range ruleLines(text) {
		name, rest, _ := strings.Cut(strings.TrimPrefix(line, "profile "), " ")
		if strings.Trim(name, `"`) == profile && strings.HasSuffix(rest, "{") {
			return true
		}
	}
	return false
}

// ruleLines returns the lines without comments, and with single spaces.
func ruleLines(text string) (lines []string) {
	for line := range strings.Lines(text) {
		rule, _, _ := strings.Cut(line, "#")
		words := strings.Fields(rule)
		if len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	return lines
}
