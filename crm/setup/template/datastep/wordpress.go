package datastep

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"systole/agents/wordpress"
)

// This file is a part of [CreateSite]. It installs WordPress through a database server that has only a private socket.

// Upstream is a WordPress from an archive that has been unpacked and configured, but has no database tables yet.
type Upstream struct {
	Staged  string // a directory with WordPress's files in www, and the database account in account.json
	Webroot string // where WordPress is, relative to www
	Host    string
	Title   string
	// Admin is the first account, whose password is the secret admin_password of the resource wordpress.
	Admin      string
	AdminEmail string
}

const accountFile = "account.json"

func (u Upstream) databasePassword() (string, error) {
	text, err := os.ReadFile(filepath.Join(u.Staged, accountFile))
	if err != nil {
		return "", err
	}
	var account struct{ Password string }
	if json.Unmarshal(text, &account) != nil || account.Password == "" {
		return "", fmt.Errorf("%s has no password", filepath.Join(u.Staged, accountFile))
	}
	return account.Password, nil
}

func (c CreateSite) newFiles() string { return c.Layout.path(ownDir + newSuffix) }

func (c CreateSite) installWordPress(ctx context.Context, h Host) error {
	copyFiles := program("cp", "-a", filepath.Join(c.Upstream.Staged, ownDir), c.newFiles())
	if err := h.inOrder(ctx, removeTree(c.newFiles()), copyFiles); err != nil {
		return err
	}
	group, err := h.output(ctx, "id", "-g", c.Layout.WebUser)
	if err != nil {
		return err
	}
	private, err := os.MkdirTemp(h.systemPath("run"), "systole-site.")
	if err != nil {
		return err
	}
	defer os.RemoveAll(private)
	socket := filepath.Join(private, "socket")
	install := c.runInstaller(account{c.Layout.WebUser, group}, socket)
	return h.inOrder(ctx,
		program("chmod", "750", private),
		program("chown", databaseUser+":"+group, private),
		c.whileServing(socket, install))
}

const socketPoll = 100 * time.Millisecond

// whileServing starts the database server, runs p, and returns when the server has shut down.
func (c CreateSite) whileServing(socket string, p operation) operation {
	pidFile := filepath.Join(filepath.Dir(socket), "pid")
	return func(ctx context.Context, h Host) error {
		server := c.command(ctx, h, c.Database, "--skip-networking", "--socket="+socket, "--pid-file="+pidFile)
		serverCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
		exited := make(chan struct{})
		var failure error
		go func() {
			defer close(exited)
			_, failure = h.Programs.Run(serverCtx, Command{Args: server, DieWithParent: true})
		}()
		defer func() {
			stop()
			<-exited
		}()
		for {
			if info, err := os.Stat(socket); err == nil && info.Mode().Type() == os.ModeSocket {
				return p(ctx, h)
			}
			select {
			case <-exited:
				return errors.Join(errors.New("the database server has not started"), failure)
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(socketPoll):
			}
		}
	}
}

// lastLines is how much an error shows of WordPress's output, which may be a whole page.
const lastLines = 20

func (c CreateSite) runInstaller(web account, socket string) operation {
	return func(ctx context.Context, h Host) error {
		u := c.Upstream
		password, err := h.Cluster.Secret(ctx, "wordpress", "admin_password")
		if err != nil {
			return err
		}
		installation := wordpress.Installation{
			Host: u.Host, Title: u.Title, Admin: u.Admin, AdminEmail: u.AdminEmail, AdminPassword: password,
		}
		output, err := h.Programs.Run(ctx, Command{
			Args:  web.command("php", "-d", "mysqli.default_socket="+socket),
			Dir:   filepath.Join(c.newFiles(), u.Webroot),
			Stdin: installation.Script(), Env: installation.Env(),
			Untrusted: true, SecretOutput: true,
		})
		if err == nil && installation.Succeeded(output) {
			return nil
		}
		lines := strings.Split(strings.TrimSpace(output), "\n")
		tail := strings.Join(lines[max(0, len(lines)-lastLines):], "\n")
		return redactPasswords(errors.Join(fmt.Errorf("WordPress could not be installed: %s", tail), err), password)
	}
}
