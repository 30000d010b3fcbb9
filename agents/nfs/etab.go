package nfs

import (
	"fmt"
	"os"
	"strings"
	"time"

	"systole/agents/internal/mounts"
	"systole/agents/internal/proc"
	"systole/agents/support/nofollow"
)

// export is one line of etab, the table of current exports that rpc.mountd(8) reads: a directory exported to one client.
type export struct {
	dir     string
	client  string
	options []string
}

// fsid returns the export's fsid option; "" if it has none.
func (e export) fsid() string {
	for _, o := range e.options {
		if id, ok := strings.CutPrefix(o, "fsid="); ok {
			return id
		}
	}
	return ""
}

// parseEtab reads etab: a path with octal escapes, a tab, client(options).
func parseEtab(text string) (exports []export, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		dir, rest, ok := strings.Cut(line, "\t")
		client, options, open := strings.Cut(rest, "(")
		if !ok || !open || !strings.HasSuffix(options, ")") {
			return nil, fmt.Errorf("the export table has an invalid line: %q", line)
		}
		exports = append(exports, export{mounts.Unescape(dir), client, strings.Split(strings.TrimSuffix(options, ")"), ",")})
	}
	return exports, nil
}

// readEtab returns the current exports. While no server runs, it ignores an etab from before this boot, which a power cut may
// have left behind.
func (p paths) readEtab() ([]export, error) {
	text, err := nofollow.ReadFile(p.state("etab"))
	switch {
	case os.IsNotExist(err):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("cannot read the export table: %w", err)
	}
	if n, _ := p.threads(); n == 0 && p.stale() {
		return nil, nil
	}
	return parseEtab(string(text))
}

// openEtab makes the table if there is none, and empties one from before this boot.
func (p paths) openEtab() error {
	flags := os.O_CREATE | os.O_WRONLY
	if n, _ := p.threads(); n == 0 && p.stale() {
		flags |= os.O_TRUNC
	}
	f, err := nofollow.OpenFile(p.state("etab"), flags, 0o644)
	if err != nil {
		return fmt.Errorf("cannot open the export table: %w", err)
	}
	return f.Close()
}

// stale reports whether etab is older than this boot.
func (p paths) stale() bool {
	info, err := os.Stat(p.state("etab"))
	if err != nil {
		return false
	}
	return info.ModTime().Before(time.Now().Add(-proc.Uptime()))
}
