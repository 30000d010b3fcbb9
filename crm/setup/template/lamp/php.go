package lamp

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"systole/crm/service/inspect"
	"systole/crm/setup/template"
)

// This file checks and detects the PHP configuration of a new site's machines.

const databaseSocket = "/run/mysqld/mysqld.sock"

// checkPHP refuses a machine on which pages or scheduled tasks would not find the database.
func (p planner) checkPHP(m inspect.Machine) {
	pages := m.PHP.Apache
	if p.v.Web == Nginx {
		pages = m.PHP.FPM
	}
	for _, php := range slices.Compact([]inspect.PHP{pages, m.PHP.CLI}) {
		if php.Socket != "" && strings.TrimPrefix(php.Socket, "/var") != databaseSocket {
			p.Refuse("PHP on %s looks for the database at %s, but the site's will be at %s; set mysqli.default_socket "+
				"and pdo_mysql.default_socket to that path in %s", m.Node, php.Socket, databaseSocket, cmp.Or(php.Dir, php.File))
		}
	}
}

// findPHPSettings detects php-fpm's configuration outside Debian's paths. A loaded site keeps its saved answer.
func (v *Values) findPHPSettings(c template.Cluster) string {
	if URLIn(c) != "" {
		return ""
	}
	isUsual := func(file string) bool {
		matches, _ := path.Match(usualPHPSettings, path.Dir(file)) // the pattern is valid
		return matches || file == ""
	}
	return v.CommonValue(c, func(m inspect.Machine) string {
		return strings.Join(slices.DeleteFunc([]string{m.PHP.FPM.File, m.PHP.FPM.Dir}, isUsual), ",")
	})
}
