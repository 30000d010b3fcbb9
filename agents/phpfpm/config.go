package phpfpm

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// settings are the parts of php-fpm's configuration that the agent uses.
type settings struct {
	pidfile, log string
	pools        []pool
}

// pool is a [section] of the configuration other than [global].
type pool struct {
	name, listen         string
	pingPath, statusPath string
	allowedClients       string
}

// maxIncluded bounds the files of a configuration.
const maxIncluded = 256

// parseConfig parses php-fpm's INI-style configuration. open returns the texts of the files that an include= names.
// Invalid values are ignored, because "php-fpm --test" reports them.
func parseConfig(text string, open func(pattern string) ([]string, error)) (settings, error) {
	var s settings
	included := 0
	var read func(text string, section *string) error
	read = func(text string, section *string) error {
		for line := range strings.Lines(text) {
			line = strings.TrimSpace(line)
			if name, ok := strings.CutPrefix(line, "["); ok {
				name, _, _ = strings.Cut(name, "]")
				*section = strings.TrimSpace(name)
				continue
			}
			name, value, ok := strings.Cut(line, "=")
			if !ok || strings.HasPrefix(line, ";") || strings.HasPrefix(line, "#") {
				continue
			}
			name, value = strings.TrimSpace(name), unquote(strings.TrimSpace(value))
			if name != "include" {
				s.set(*section, name, strings.ReplaceAll(value, "$pool", *section))
				continue
			}
			files, err := open(value)
			if err != nil {
				return fmt.Errorf("cannot include %s: %w", value, err)
			}
			for _, f := range files {
				included++
				if included > maxIncluded {
					return fmt.Errorf("the configuration includes more than %d files", maxIncluded)
				}
				if err := read(f, section); err != nil {
					return err
				}
			}
		}
		return nil
	}
	section := "global"
	err := read(text, &section)
	return s, err
}

// unquote strips a value's quotes, and a comment that follows it.
func unquote(v string) string {
	for _, q := range []string{`"`, `'`} {
		if rest, ok := strings.CutPrefix(v, q); ok {
			v, _, _ = strings.Cut(rest, q)
			return v
		}
	}
	v, _, _ = strings.Cut(v, ";")
	return strings.TrimSpace(v)
}

func (s *settings) set(section, name, value string) {
	if section == "global" {
		switch name {
		case "pid":
			s.pidfile = value
		case "error_log":
			s.log = value
		}
		return
	}
	i := slices.IndexFunc(s.pools, func(p pool) bool { return p.name == section })
	if i < 0 {
		i = len(s.pools)
		s.pools = append(s.pools, pool{name: section})
	}
	p := &s.pools[i]
	switch name {
	case "listen":
		p.listen = value
	case "listen.allowed_clients":
		p.allowedClients = value
	case "ping.path":
		p.pingPath = value
	case "pm.status_path":
		p.statusPath = value
	}
}

// socketDir returns where a pool's socket is made, "" for TCP.
func (p pool) socketDir() string {
	if !strings.Contains(p.listen, "/") {
		return ""
	}
	return filepath.Dir(p.listen)
}
