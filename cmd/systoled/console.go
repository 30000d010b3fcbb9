package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"systole/agents/support/process"
	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/crm/console"
)

func (d *daemon) consoleDir() string { return filepath.Join(d.conf.ClusterDir, "console") }

// shellProgram returns the path of crm, which is installed beside this program. It serves the web console too.
func shellProgram() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	path := filepath.Join(filepath.Dir(self), "crm")
	if _, err := exec.LookPath(path); err != nil {
		return "", fmt.Errorf("cannot run crm: %w", err)
	}
	return path, nil
}

// serveConsole runs the web console's process until it ends or ctx is done.
func (d *daemon) serveConsole(ctx context.Context) error {
	program, err := shellProgram()
	if err != nil {
		return err
	}
	lifeline, lifelineWriter, err := os.Pipe() // the child exits at EOF on this pipe, so it cannot outlive the daemon
	if err != nil {
		return err
	}
	defer lifeline.Close()
	defer lifelineWriter.Close()
	childLog, log, err := os.Pipe()
	if err != nil {
		return err
	}
	var relaying sync.WaitGroup
	relaying.Go(func() {
		defer childLog.Close()
		relay(childLog, d.log)
	})
	defer relaying.Wait()
	defer log.Close()
	exit, err := process.Run(ctx, process.Command{
		Path: program, Args: []string{"tool", console.Program, "--listen", d.conf.Console.String(), "--dir", d.consoleDir()},
		Env:   []string{api.SocketEnv + "=" + d.socket(), "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8"},
		Files: []*os.File{lifeline, log},
	})
	return cmp.Or(err, errors.New(exit.Text()))
}

// relay copies a child's JSON log lines to the daemon's logger, which applies its own format, level and journal priorities.
func relay(from io.Reader, to *slog.Logger) {
	for lines := bufio.NewReader(from); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		var head struct {
			Level slog.Level
			Msg   string
		}
		var fields map[string]any
		if json.Unmarshal(line, &head) != nil || json.Unmarshal(line, &fields) != nil {
			continue
		}
		var attrs []slog.Attr
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			attrs = append(attrs, withoutHead(nil, slog.Any(key, fields[key])))
		}
		to.LogAttrs(context.Background(), head.Level, head.Msg, attrs...)
	}
}

// publishConsolePort keeps [console.PortAttribute] true until ctx is done. The cluster forgets it when this node leaves.
func (d *daemon) publishConsolePort(ctx context.Context) error {
	update, port := api.AttrUpdate{Name: console.PortAttribute}, ""
	if d.conf.Console.IsValid() && !d.conf.Console.Addr().IsLoopback() {
		port = strconv.Itoa(int(d.conf.Console.Port()))
		update.Value = &port
	}
	for range d.node.Backend().Watch(ctx, 0) {
		if r := command.RecordOf(d.node.CIB(), d.id.Node); r.Online && r.Attribute(update.Name) != port {
			_ = d.node.Backend().UpdateAttr(ctx, update) // the next change of the cluster repeats it
		}
	}
	return nil
}
