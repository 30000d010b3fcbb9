package seed

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"systole/agents/mysql/internal/dbserver"
	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/support/process"
)

// This file has the helpers of both the sending and the receiving side: checks, and running MariaDB's backup tools.

const backupTool, streamTool = "mariadb-backup", "mbstream"

// releaseFiles say which release of MariaDB has made or upgraded the data. mariadb-backup leaves them out.
var releaseFiles = []string{"mariadb_upgrade_info", "mysql_upgrade_info"}

// copyable returns the server's release series, such as "MariaDB 10.11", or why it can neither send nor receive a copy.
func (s *Seeder) copyable(ctx context.Context, set optionfile.Settings) (series string, err error) {
	if err := s.checkPlaces(set); err != nil {
		return "", err
	}
	if s.Server.Dialect == dialect.MariaDB && !disk.Exists(s.tool(backupTool)) {
		return "", fmt.Errorf("%s is missing on %s: install the package mariadb-backup", s.tool(backupTool), s.Node)
	}
	d, v, err := s.Server.Version(ctx)
	return fmt.Sprintf("%s %d.%d", dialect.ProductName[d], v[0], v[1]), err
}

// needRoom fails unless dir has free space for size bytes, a tenth more for growth, 32 MiB for logs, and the demands.
func (s *Seeder) needRoom(dir string, size int64, more ...demand) error {
	need, parts := size+size/10+32<<20, ""
	for _, d := range more {
		need += d.bytes
		parts += fmt.Sprintf("; %s takes %s", optionfile.VariableName(d.option), mebibytes(d.bytes))
	}
	if free, known := disk.Free(dir); known && free < need {
		return fmt.Errorf("the copy needs %s in %s on %s, but only %s are free%s",
			mebibytes(need), dir, s.Node, mebibytes(free), parts)
	}
	return nil
}

// tool returns the path of a program that is installed below the same prefix as the server.
func (s *Seeder) tool(name string) string {
	resolved, _ := filepath.EvalSymlinks(s.Server.Program)
	return filepath.Join(filepath.Dir(filepath.Dir(cmp.Or(resolved, s.Server.Program))), "bin", name)
}

// runTool runs the named tool as the server's user, and turns a failure into an error.
func (s *Seeder) runTool(ctx context.Context, name string, c process.Command) error {
	var err error
	if c.User, err = s.Server.Credential(); err != nil {
		return err
	}
	c.Path, c.Env, c.Abrupt = s.tool(name), slices.Concat(dbserver.Environment, c.Env), true
	exit, err := process.Run(ctx, c)
	switch {
	case err != nil, exit.Code == 0:
		return err
	case exit.Killed:
		return context.Cause(ctx)
	case exit.Signal != 0:
		return fmt.Errorf("%s was ended by a signal (%v)", name, exit.Signal)
	}
	return fmt.Errorf("%s: %s", name, summarizeErrors(string(exit.Stderr)))
}

var (
	lineStamp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\[\d+\] )?[\d-]{10} +[\d:]{7,8} `) })
	errorLine = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)(^|[ \[(])(error|errcode|errno|failed|can't|cannot|denied)\b`)
	})
)

// summarizeErrors returns a tool's first error line and its last few, or else its last lines, joined into one line.
func summarizeErrors(output string) string {
	const most = 4
	var lines, errorLines []string
	for line := range strings.Lines(strings.ToValidUTF8(output, "?")) {
		line = strings.TrimSpace(lineStamp().ReplaceAllString(line, ""))
		switch {
		case line == "", slices.Contains(errorLines, line):
		case errorLine().MatchString(line):
			errorLines = append(errorLines, line)
		default:
			lines = append(lines, line)
		}
	}
	if len(errorLines) > most {
		errorLines = slices.Delete(errorLines, 1, len(errorLines)-most+1)
	}
	lines = lines[max(0, len(lines)-most):]
	return cmp.Or(strings.Join(errorLines, "; "), strings.Join(lines, "; "), "it printed no message")
}
