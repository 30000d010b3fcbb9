package templatecmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/shell"
	"systole/crm/setup/template"
)

// writeOutput writes a site where --output says, and names the secrets that it needs.
func writeOutput(c *shell.Call, site template.Output, secrets []string) error {
	if c.DryRun() {
		return nil
	}
	output, _ := c.Flags.GetString("output")
	force, _ := c.Flags.GetBool("force")
	if err := writeSite(c, site, output, force || c.Force()); err != nil {
		return err
	}
	for _, s := range secrets {
		c.Info("before loading the configuration, run: crm resource secret set %s -C "+
			"(prompts for the value, which is not stored in the site's files)", s)
	}
	return nil
}

// writeSite writes the script to a file or standard output, or all files into a directory. Without force, it writes
// nothing if any of the files already exists with other content.
func writeSite(c *shell.Call, site template.Output, output string, force bool) error {
	if output == "-" {
		c.IO.Printf("%s", site.Script())
		return nil
	}
	files := []template.File{{Path: output, Text: site.Script()}}
	if st, err := os.Stat(output); strings.HasSuffix(output, "/") || err == nil && st.IsDir() {
		files = slices.Clone(site.Files)
		for i := range files {
			files[i].Path = filepath.Join(output, files[i].Path)
		}
	}
	files = slices.DeleteFunc(files, alreadyWritten)
	if len(files) == 0 {
		c.Info("%s is up to date; nothing changed", output)
	}
	for _, f := range files {
		if _, err := os.Lstat(f.Path); !force && !errors.Is(err, fs.ErrNotExist) {
			if err != nil {
				return exit.With(exit.CantCreate, err)
			}
			return exit.Errorf(exit.Exists, "%s already exists, so nothing was written; choose another path, or overwrite it with --force", f.Path)
		}
	}
	for _, f := range files {
		if err := os.MkdirAll(filepath.Dir(f.Path), 0o755); err != nil {
			return exit.With(exit.CantCreate, err)
		}
		if err := writeWithMode(f); err != nil {
			return err
		}
		c.Info("wrote %s", f.Path)
	}
	return nil
}

// writeWithMode writes a private file. Only a PHP script is made world-readable, for the web server's user.
func writeWithMode(f template.File) error {
	if err := source.WriteFile(f.Path, []byte(f.Text)); err != nil {
		return err
	}
	if strings.HasPrefix(f.Text, "<?php") {
		return os.Chmod(f.Path, 0o644)
	}
	return nil
}

func alreadyWritten(f template.File) bool {
	info, err := os.Stat(f.Path)
	if err != nil || info.Size() != int64(len(f.Text)) {
		return false
	}
	text, err := os.ReadFile(f.Path)
	return err == nil && string(text) == f.Text
}
