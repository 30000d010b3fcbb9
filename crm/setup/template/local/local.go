// Package local executes a [template.Step] on this machine, and reads files for templates. crm template and crm site
// call it. It makes no decisions, and never prompts.
package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/google/renameio/v2"

	"systole/crm/admin/source"
	"systole/crm/service/operation"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/datastep/livecluster"
)

// CarryOut runs a step, and then syncs the file systems in case the machine loses power. cluster is used only by step.Action.
func CarryOut(ctx context.Context, cluster *source.Source, step template.Step) error {
	defer syscall.Sync()
	if step.Action != nil {
		return datastep.Do(ctx, step.Action, livecluster.Host(cluster))
	}
	if step.Record.Path != "" {
		if err := writePrivate(step.Record); err != nil {
			return err
		}
		return writePrivate(step.File)
	}
	if step.File.Path != "" {
		return write(step.File, 0o644)
	}
	sh := exec.CommandContext(ctx, "/bin/sh", "-ec", step.Script)
	sh.Env = append(os.Environ(), "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin", operation.Variable+"="+operation.ID(ctx))
	sh.Cancel = func() error { return sh.Process.Signal(syscall.SIGTERM) } // so that it can clean up
	if output, err := sh.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, strings.TrimSpace(string(output)))
	}
	return nil
}

// writePrivate writes a file that only root can read, because a health check in the answers may contain a password.
func writePrivate(f template.File) error {
	if err := write(f, 0o600); err != nil {
		return err
	}
	return os.Chmod(f.Path, 0o600) // an existing file has kept its mode
}

func write(f template.File, mode fs.FileMode) error {
	previous := syscall.Umask(0o022) // new directories must be readable for servers that do not run as root
	defer syscall.Umask(previous)
	if err := os.MkdirAll(filepath.Dir(f.Path), 0o755); err != nil {
		return err
	}
	return renameio.WriteFile(f.Path, []byte(f.Text), mode, renameio.IgnoreUmask())
}

// Read returns the text of a file, or "" if there is no such file.
func Read(path string) (string, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(text), err
}
