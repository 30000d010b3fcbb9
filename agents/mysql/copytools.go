package mysql

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"systole/agents/process"
)

// This file has what both sides of a seeding need.

const backupTool, streamTool = "mariadb-backup", "mbstream"

// placeOptions may put files that belong to the data outside the data directory, where a seeding would not replace them.
var placeOptions = []string{"innodb-data-home-dir", "innodb-log-group-home-dir", "innodb-undo-directory", "aria-log-dir-path"}

// copyable returns the server's kind and release series, or why it can neither give nor take a copy.
func (r *replica) copyable(ctx context.Context) (series string, err error) {
	set, err := r.vet(ctx)
	if err != nil {
		return "", err
	}
	for _, name := range placeOptions {
		if dir := filepath.Clean(set[name]); dir != "." && !same(dir, r.datadir) {
			return "", fmt.Errorf("%s on %s names another directory than the data directory; remove that setting, or restore a backup of the primary by hand", name, r.op.Node)
		}
	}
	if r.dialect == mariaDB && !exists(r.tool(backupTool)) {
		return "", fmt.Errorf("%s is missing on %s: install the package mariadb-backup", r.tool(backupTool), r.op.Node)
	}
	d, v, err := r.version(ctx)
	return fmt.Sprintf("%s %d.%d", productName[d], v[0], v[1]), err
}

// needRoom allows for the data to grow by a tenth, and for the server's logs.
func (r *replica) needRoom(dir string, size int64) error {
	need := size + size/10 + 32<<20
	if free, known := room(dir); known && free < need {
		return fmt.Errorf("the copy needs %s in %s on %s, but only %s are free", mebibytes(need), dir, r.op.Node, mebibytes(free))
	}
	return nil
}

// tool is a program below the same prefix as the server.
func (s server) tool(name string) string {
	resolved, _ := filepath.EvalSymlinks(s.program)
	return filepath.Join(filepath.Dir(filepath.Dir(cmp.Or(resolved, s.program))), "bin", name)
}

// runTool runs it as the server's user.
func (s server) runTool(ctx context.Context, name string, c process.Command) error {
	owner, err := s.owner()
	if err != nil {
		return err
	}
	if owner.uid != os.Geteuid() {
		c.User = &syscall.Credential{Uid: uint32(owner.uid), Gid: uint32(owner.gid)}
	}
	c.Path, c.Env, c.Abrupt = s.tool(name), slices.Concat(environment, c.Env), true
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
			return fmt.Errorf("%s: %s", name, lastError([]byte(line)))
		}
	}
	return fmt.Errorf("%s: %s", name, lastError(exit.Stderr))
}
