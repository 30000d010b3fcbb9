// Package local does on this machine what crm/cli/template only describes: it carries out steps, and reads the files
// that a template asks for. crm template and crm site call it. It decides nothing, and asks nobody.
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

	"systole/crm/cli/source"
	"systole/crm/cli/template"
	"systole/crm/cli/template/datastep"
	"systole/crm/cli/template/datastep/livecluster"
)

// CarryOut does a step, and syncs: the machine may be the next one to lose its power. Only an action needs the cluster.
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
	sh.Env = append(os.Environ(), "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	sh.Cancel = func() error { return sh.Process.Signal(syscall.SIGTERM) } // so that it can clean up
	if output, err := sh.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, strings.TrimSpace(string(output)))
	}
	return nil
}

// writePrivate is for the answers and their record, in which a check may have a password.
func writePrivate(f template.File) error {
	if err := write(f, 0o600); err != nil {
		return err
	}
	return os.Chmod(f.Path, 0o600) // an existing file has kept its mode
}

func write(f template.File, mode fs.FileMode) error {
	defer syscall.Umask(syscall.Umask(0o022)) // a server reads its settings as its own user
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
