package usage

import (
	"cmp"
	"path/filepath"
	"regexp"
	"strings"

	"systole/agents/nofollow"
)

// sitePrograms are PHP, and a WordPress that each machine has for itself. No process shows WordPress, and each release of PHP
// has packages and files of other names.
func (s Server) sitePrograms() (all []Program) {
	php := cmp.Or(s.Params["php"], "/usr/bin/php")
	if s.stat(php) != nil {
		target, _ := filepath.EvalSymlinks(php) // on Debian, php8.2
		if version := upstream(strings.TrimPrefix(filepath.Base(target), "php")); version != "" {
			all = append(all, Program{Path: php, Package: "PHP", Version: version})
		}
	}
	file := filepath.Join(cmp.Or(s.Params["docroot"], "/usr/share/wordpress"), "wp-includes/version.php")
	if s.Agent.Type != "wordpress" || s.stat(file) == nil {
		return all
	}
	text, _ := nofollow.ReadFile(file) // the agent's validation reports an error
	if m := regexp.MustCompile(`(?m)^\$wp_version\s*=\s*['"]([\d.]+)`).FindSubmatch(text); m != nil {
		all = append(all, Program{Path: file, Package: "WordPress", Version: string(m[1])})
	}
	return all
}
