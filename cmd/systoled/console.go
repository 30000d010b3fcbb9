package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"systole/agents/process"
	"systole/crm/api"
	"systole/crm/console"
)

func (d *daemon) consoleDir() string { return filepath.Join(d.conf.ClusterDir, "console") }

// consoleProgram is crm, which is installed beside this program.
func consoleProgram() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	path := filepath.Join(filepath.Dir(self), "crm")
	if _, err := exec.LookPath(path); err != nil {
		return "", fmt.Errorf("console: the program that serves it cannot be run: %w", err)
	}
	return path, nil
}

// serveConsole runs the web console's process until it ends or ctx is done.
func (d *daemon) serveConsole(ctx context.Context) error {
	program, err := consoleProgram()
	if err != nil {
		return err
	}
	lifeline, ours, err := os.Pipe() // the process ends when this one does, however that happens
	if err != nil {
		return err
	}
	defer lifeline.Close()
	defer ours.Close()
	exit, err := process.Run(ctx, process.Command{
		Path: program, Args: []string{"tool", console.Program, "--listen", d.conf.Console.String(), "--dir", d.consoleDir()},
		Env:   []string{api.SocketEnv + "=" + d.socket(), "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8"},
		Files: []*os.File{lifeline, os.Stderr},
	})
	return cmp.Or(err, errors.New(exit.Text()))
}
