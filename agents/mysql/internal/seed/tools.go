package seed

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"systole/agents/mysql/internal/dialect"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/server"
	"systole/agents/process"
)

// This file has what both sides of a seeding need.

const backupTool, streamTool = "mariadb-backup", "mbstream"

// placeOptions may put files that belong to the data outside the data directory, where a seeding would not replace them.
var placeOptions = []string{"innodb-data-home-dir", "innodb-log-group-home-dir", "innodb-undo-directory", "aria-log-dir-path"}

// copyable returns the server's kind and release series, or why it can neither give nor take a copy.
func (s *Seeder) copyable(ctx context.Context) (series string, err error) {
	set, err := s.Server.ConfigureReplication(ctx, s.Node)
	if err != nil {
		return "", err
	}
	for _, name := range placeOptions {
		if dir := filepath.Clean(set[name]); dir != "." && !disk.Same(dir, s.Server.DataDir) {
			return "", fmt.Errorf("%s on %s names another directory than the data directory; remove that setting, or restore a backup of the primary by hand", name, s.Node)
		}
	}
	if s.Server.Dialect == dialect.MariaDB && !disk.Exists(s.tool(backupTool)) {
		return "", fmt.Errorf("%s is missing on %s: install the package mariadb-backup", s.tool(backupTool), s.Node)
	}
	d, v, err := s.Server.Version(ctx)
	return fmt.Sprintf("%s %d.%d", dialect.ProductName[d], v[0], v[1]), err
}

// needRoom allows for the data to grow by a tenth, and for the server's logs.
func (s *Seeder) needRoom(dir string, size int64) error {
	need := size + size/10 + 32<<20
	if free, known := disk.Free(dir); known && free < need {
		return fmt.Errorf("the copy needs %s in %s on %s, but only %s are free", mebibytes(need), dir, s.Node, mebibytes(free))
	}
	return nil
}

// tool is a program below the same prefix as the server.
func (s *Seeder) tool(name string) string {
	resolved, _ := filepath.EvalSymlinks(s.Server.Program)
	return filepath.Join(filepath.Dir(filepath.Dir(cmp.Or(resolved, s.Server.Program))), "bin", name)
}

// runTool runs it as the server's user.
func (s *Seeder) runTool(ctx context.Context, name string, c process.Command) error {
	owner, err := s.Server.Owner()
	if err != nil {
		return err
	}
	if owner.UID != os.Geteuid() {
		c.User = &syscall.Credential{Uid: uint32(owner.UID), Gid: uint32(owner.GID)}
	}
	c.Path, c.Env, c.Abrupt = s.tool(name), slices.Concat(server.Environment, c.Env), true
	exit, err := process.Run(ctx, c)
	switch {
	case err != nil, exit.Code == 0:
		return err
	case exit.Killed:
		return context.Cause(ctx)
	case exit.Signal != 0:
		return fmt.Errorf("%s was ended by a signal (%v)", name, exit.Signal)
	}
	for line := range strings.Lines(string(exit.Stderr)) {
		if strings.Contains(strings.ToLower(line), "error:") {
			return fmt.Errorf("%s: %s", name, server.LastError([]byte(line)))
		}
	}
	return fmt.Errorf("%s: %s", name, server.LastError(exit.Stderr))
}
