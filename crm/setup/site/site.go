// Package site imports, backs up and restores the site that the template lamp-pair has made, and gives it HTTPS. The commands of
// crm site call it, on the active machine.
//
// It never deletes what a site had: replaced files and tables are kept in a directory named previous-*. An "own site" has its
// application in www on the shared storage; the other kind of site runs the distribution's WordPress package.
package site

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/gofrs/flock"
	"golang.org/x/sys/unix"

	"systole/agents/website"
	"systole/crm/api/exit"
	"systole/crm/control/catalog"
	"systole/crm/setup/template/lamp"
)

// These are the paths of lamp-pair's shared storage and of its database server's socket.
const (
	Dir    = catalog.LampDir
	Socket = "/run/mysqld/mysqld.sock"
)

// These are the names in the site's directory, and in a backup.
const (
	databaseDir      = "mysql"
	ownDir           = "www" // an own site's application
	contentDir       = "wp-content"
	accountFile      = "account.json"
	dumpFile         = "database.sql"
	othersFile       = "other-databases.sql"
	grantsFile       = "database-accounts.sql"
	inPlaceFile      = "installed-in-place.txt"
	tlsDir           = "tls"
	certbotDir       = "letsencrypt"
	certificatesDir  = "certificates"
	challengesDir    = "acme"                    // only in a farm
	configurationDir = "systole-configuration"   // the servers' files from /etc
	unfinishedFile   = "systole-unfinished.json" // the databases that a restore has not finished loading
	opcacheDir       = "opcache"
	incomingDir      = "systole-incoming" // new content, until it has been tested; it is deleted without a question
	previousPrefix   = "previous-"
)

// Site is the site on this machine. Fill it in, and hold [Site.Lock] while calling the method of a command, such as [Site.Import] or
// [Site.Backup]: the methods do not lock by themselves. [Site.Create] needs no lock, because the site does not exist yet.
type Site struct {
	lamp.Setup
	Served      lamp.Served
	Dir, Socket string
	// Force accepts content that may not fit the web server's configuration.
	Force bool
	// Scope says what a restore takes back besides the site itself.
	Scope Scope
	// Configuration has the patterns of the servers' configuration files, which a backup includes.
	Configuration []string
	// DryRun ends an import or a restore after its content has been tested, before anything is replaced.
	DryRun bool
	// Root is the database server's administrator.
	Root Account
	// WordPress is the account of the distribution's WordPress. An own site keeps its account among its files.
	WordPress   Account
	TablePrefix string
	Cluster     Cluster
	// Visit requests the front page; see Visit in agents/website. If it is nil, changes are not verified.
	Visit func(ctx context.Context, url, docroot string) (answered bool, err error)
	// Fetch requests a file; see Fetch in agents/website. If it is nil, nothing proves from where the site is served.
	Fetch func(ctx context.Context, url, address string) (website.Answer, error)
	// Notify shows the owner a line of progress or advice.
	Notify func(string)
}

// Cluster controls the site's resources. Each method returns when the cluster has finished.
type Cluster interface {
	StopWeb(context.Context) error
	StartWeb(context.Context) error
	ReloadWeb(context.Context) error
	SetURL(ctx context.Context, url string) error
}

func (s Site) path(names ...string) string { return filepath.Join(s.Dir, filepath.Join(names...)) }

// ErrNotActive is in the error of a command on a machine that does not run the site.
var ErrNotActive = errors.New("run the command on the active machine (crm resource locate site)")

// Lock makes sure that this machine has the site, and waits until no other command works on it, such as the daily backup.
func (s Site) Lock(ctx context.Context) (unlock func() error, err error) {
	if !exists(s.path(databaseDir)) || !exists(s.Socket) { // a machine may mount the files without running the database
		return nil, exit.Errorf(exit.Unavailable, "this machine does not run the site's database; %w", ErrNotActive)
	}
	lock := flock.New(s.Dir, flock.SetFlag(os.O_RDONLY)) // a directory can be opened only for reading
	isLocked, err := lock.TryLock()
	if !isLocked && err == nil {
		s.Notify("Waiting for the daily backup, or for another crm site command.")
		_, err = lock.TryLockContext(ctx, 500*time.Millisecond)
	}
	if err != nil {
		return nil, exit.Errorf(exit.Unavailable, "the site cannot be locked: %w", cmp.Or(context.Cause(ctx), err))
	}
	return lock.Unlock, nil
}

// uninterruptible returns a context for steps that must not be left half done. Cancelling ctx only prints a notice.
func (s Site) uninterruptible(ctx context.Context) (_ context.Context, finished func() bool) {
	return context.WithoutCancel(ctx), context.AfterFunc(ctx, func() {
		s.Notify("The site is half changed, so the command finishes first.")
	})
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// mayExist is also true if the disk gives no answer. It is for decisions in which "absent" would cost data.
func mayExist(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// maxErrorOutput is how many bytes of a failed program's output an error includes.
const maxErrorOutput = 1500

// run runs a program in its own session. An error includes the end of the program's output.
func run(cmd *exec.Cmd) error {
	var output bytes.Buffer
	cmd.SysProcAttr = &unix.SysProcAttr{Setsid: true} // the end of an ssh session must not interrupt it
	if cmd.Cancel != nil {
		// Kill the whole process group, because a child such as tar's gzip would keep the output pipe open.
		cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	}
	cmd.Stderr = &output
	if cmd.Stdout == nil {
		cmd.Stdout = &output
	}
	if err := cmd.Run(); err != nil {
		text := strings.TrimSpace(output.String())
		if at := strings.LastIndex(text, "\nERROR "); at >= 0 { // the database client first repeats the statement
			text = text[at+1:]
		}
		return fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, strings.ToValidUTF8(text[max(0, len(text)-maxErrorOutput):], "?"))
	}
	return nil
}
