package datastep

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
)

// This file creates the directories and files on the storage of a lamp-pair site. The web and database users could
// plant symbolic links in their directories, so writes there are made as the directory's owner, never as root.

const (
	databaseDir = "mysql"
	ownDir      = "www"
	contentDir  = "wp-content"
	// newSuffix is appended to the name of a directory or file while it is incomplete.
	newSuffix = ".new"
)

// Placeholder is the front page of a site that has no application yet.
const Placeholder = "This site is not set up yet.\n"

// Layout is the step that adds a site's missing directories and files, except the database. It overwrites nothing.
type Layout struct {
	Dir     string // the mount point of the storage
	WebUser string
	Server  Server
	// One of these is set: Docroot for an application in Dir/www, or Package for the distribution's WordPress.
	Docroot string
	Package string
	// FarmContent is the path of wp-content if the site is a farm (it has additional web servers), and otherwise "".
	FarmContent string
}

type Server string

const (
	MariaDB Server = "MariaDB"
	MySQL   Server = "MySQL"
)

const databaseUser = "mysql"

func (l Layout) path(names ...string) string { return filepath.Join(l.Dir, filepath.Join(names...)) }

func (l Layout) Run(ctx context.Context, h Host) error {
	ops := []operation{
		l.refuseLinks,
		program("install", "-d", "-m", "700", "-o", l.WebUser, "-g", l.WebUser, l.path("sessions"), l.path("opcache")),
	}
	if l.Server == MariaDB {
		ops = append(ops, l.addDatabaseKey)
	}
	if l.Package == "" {
		createAppDir := program("install", "-d", "-o", l.WebUser, "-g", l.WebUser, l.path(ownDir))
		ops = append(ops, unlessExists(l.path(ownDir), createAppDir), l.addPlaceholder)
	} else {
		ops = append(ops,
			unlessExists(l.path(contentDir), l.copyContent),
			unlessExists(l.path(".htaccess"), l.copyHtaccess),
			unlessExists(l.path("settings.php"), l.addSettings))
	}
	if l.FarmContent != "" {
		ops = append(ops, Share{Dir: l.Dir, Content: l.FarmContent}.Run)
	}
	return h.inOrder(ctx, ops...)
}

func unlessExists(path string, p operation) operation {
	return func(ctx context.Context, h Host) error {
		if found, err := exists(path); found || err != nil {
			return err
		}
		return p(ctx, h)
	}
}

func (l Layout) refuseLinks(context.Context, Host) error {
	for _, name := range []string{"sessions", "opcache", ".htaccess", "settings.php"} {
		info, err := os.Lstat(l.path(name))
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case info.Mode().Type() == fs.ModeSymlink && info.Sys().(*syscall.Stat_t).Uid != 0:
			return fmt.Errorf("%s is a symbolic link that root has not made; remove it", l.path(name))
		}
	}
	return nil
}

// addDatabaseKey creates a TLS key, so that MariaDB need not generate one at each start. skip-ssl would be as fast, but
// then the clients of MariaDB 11.8 refuse to connect, even through the socket.
func (l Layout) addDatabaseKey(ctx context.Context, h Host) error {
	data := l.path(databaseDir)
	if found, err := exists(data); err != nil {
		return err
	} else if !found {
		data += newSuffix
	}
	name := filepath.Join(data, "systole-tls")
	if found, err := exists(name + ".cnf"); found || err != nil || !h.Programs.Has("openssl") {
		return err
	}
	owner := account{databaseUser, databaseUser}
	pem, err := h.Programs.Run(ctx, Command{SecretOutput: true, Args: owner.command("openssl", "req", "-x509",
		"-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "36500", "-subj", "/CN=localhost",
		"-keyout", "-")})
	if err != nil {
		return err
	}
	return h.inOrder(ctx,
		owner.writeOp(name+".pem", pem, 0o600),
		owner.writeOp(name+newSuffix, "[mysqld]\nssl-cert = "+l.path(databaseDir, "systole-tls.pem")+"\n", 0o600),
		program(owner.command("mv", name+newSuffix, name+".cnf")...))
}

// addPlaceholder gives an empty document root a page.
func (l Layout) addPlaceholder(ctx context.Context, h Host) error {
	if entries, err := os.ReadDir(l.Docroot + "/"); len(entries) > 0 { // with the slash, a named pipe fails instead of blocking
		return nil
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	owner, err := ownerOf(l.path(ownDir))
	if err != nil {
		return err
	}
	return h.inOrder(ctx,
		program(owner.command("mkdir", "-p", l.Docroot)...),
		owner.writeOp(filepath.Join(l.Docroot, "index.php"), Placeholder, 0o644))
}

func (l Layout) copyContent(ctx context.Context, h Host) error {
	copied := l.path(contentDir + newSuffix)
	return h.inOrder(ctx,
		removeTree(copied),
		program("cp", "-RL", filepath.Join(l.Package, contentDir), copied),
		program("mkdir", "-p", filepath.Join(copied, "uploads")),
		program("chown", "-R", l.WebUser+":"+l.WebUser, copied),
		renameOp(copied, l.path(contentDir)))
}

func renameOp(from, to string) operation {
	return func(context.Context, Host) error { return os.Rename(from, to) }
}

func (l Layout) copyHtaccess(ctx context.Context, h Host) error {
	text, err := os.ReadFile(filepath.Join(l.Package, ".htaccess"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return l.addFile(ctx, h, ".htaccess", string(text), 0o644, l.WebUser+":"+l.WebUser)
}

const firstSettings = `<?php
// Your own settings, as you would write them in wp-config.php. Systole never changes this file.
// The database, the table prefix and the URL are parameters of the resource wordpress, and cannot be set here.
`

func (l Layout) addSettings(ctx context.Context, h Host) error {
	return l.addFile(ctx, h, "settings.php", firstSettings, 0o640, ":"+l.WebUser)
}

// addFile creates a file atomically, because the next run keeps any file that exists. owner is chown's argument.
func (l Layout) addFile(ctx context.Context, h Host, name, text string, perm fs.FileMode, owner string) error {
	f, err := os.CreateTemp(l.Dir, ".systole-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Chmod(perm), f.Sync(), f.Close()); err != nil {
		return err
	}
	return h.inOrder(ctx, program("chown", "--no-dereference", owner, f.Name()), renameOp(f.Name(), l.path(name)))
}

// Share is the step that adds a farm's directory for ACME challenges, and its WordPress plugin, to the storage.
type Share struct {
	Dir     string // the mount point of the storage
	Content string // the path of wp-content; the plugin is skipped if it does not exist
}

const farmPlugin = `<?php
// Plugin Name: Systole
// Description: Keeps WordPress from repeating a query after a failover, which could save a comment or an order twice.
(function () { $this->reconnect_retries = 0; })->call($GLOBALS['wpdb']);
`

func (s Share) Run(ctx context.Context, h Host) error {
	if err := os.MkdirAll(filepath.Join(s.Dir, "acme"), 0o755); err != nil {
		return err
	}
	if info, err := os.Stat(s.Content); err != nil || !info.IsDir() {
		return nil
	}
	owner, err := ownerOf(filepath.Join(s.Dir, ownDir))
	if err != nil {
		return err
	}
	plugins := filepath.Join(s.Content, "mu-plugins")
	return h.inOrder(ctx,
		program(owner.command("mkdir", "-p", plugins)...),
		owner.writeOp(filepath.Join(plugins, "systole-farm.php"), farmPlugin, 0o644))
}

type account struct{ user, group string }

func ownerOf(path string) (account, error) {
	info, err := os.Stat(path)
	if err != nil {
		return account{}, err
	}
	stat := info.Sys().(*syscall.Stat_t)
	return account{fmt.Sprint(stat.Uid), fmt.Sprint(stat.Gid)}, nil
}

// command returns a command line that runs args with only the account's privileges.
func (a account) command(args ...string) []string {
	return slices.Concat([]string{"setpriv", "--reuid=" + a.user, "--regid=" + a.group, "--clear-groups"}, args)
}

// writeOp writes and syncs a file with only the account's privileges. perm applies if the file is new.
func (a account) writeOp(path, text string, perm fs.FileMode) operation {
	umask := fmt.Sprintf("%03o", 0o666&^perm)
	const script = `umask "$1"; cat >"$2"; sync "$2"`
	return func(ctx context.Context, h Host) error {
		_, err := h.Programs.Run(ctx, Command{Args: a.command("sh", "-ec", script, "sh", umask, path), Stdin: text})
		return err
	}
}
