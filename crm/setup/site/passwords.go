package site

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"

	"systole/agents/support/nofollow"
)

// This file hides the site's database password from the machine's other users, by removing world access from the files that
// contain it. The web server's user keeps its access to them.

// maxSettings is how much of a file is searched for the password.
const maxSettings = 128 << 10

// settingsPattern matches the names of the files that are searched.
const settingsPattern = `(?i)\.(php|inc|ya?ml|ini|xml|json|toml|neon|env|cnf|conf|cfg|sh|bak|old)\b`

// HidePasswords removes world access from the site's dumps, and from its files that contain the database password.
func (s Site) HidePasswords(ctx context.Context) error { return s.hidePasswordsIn(ctx, s.Dir) }

func (s Site) hidePasswordsIn(ctx context.Context, dir string) error {
	if !s.OwnApp {
		return nil
	}
	account, err1 := s.accountIn(dir)
	web, err2 := user.Lookup(s.WebUser)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	secret := regexp.MustCompile(`(?i)^[.#]?wp-config([^.]*$|.*\.(php|bak|old|txt))|^\.env|\.sql(\.\w+)?$`)
	settings := regexp.MustCompile(settingsPattern)
	return filepath.WalkDir(filepath.Join(dir, ownDir)+"/", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil, !entry.Type().IsRegular():
		case secret.MatchString(entry.Name()):
			err = hideIfItHas(path, "", web)
		case account.Password != "" && settings.MatchString(entry.Name()):
			err = hideIfItHas(path, account.Password, web)
		}
		if errors.Is(err, fs.ErrNotExist) { // a running site deletes files
			return nil
		}
		return err
	})
}

func hideIfItHas(path, password string, web *user.User) error {
	f, err := nofollow.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Mode()&syscall.S_IROTH == 0 {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(f, maxSettings))
	if err != nil || !bytes.Contains(text, []byte(password)) {
		return err
	}
	return hide(f, info, web)
}

// hide removes the access of "others" from a file. If the web server relied on that, its group gets it instead.
func hide(f *os.File, info fs.FileInfo, web *user.User) error {
	uid, err1 := strconv.Atoi(web.Uid)
	gid, err2 := strconv.Atoi(web.Gid)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if int(owner.Uid) == uid || int(owner.Gid) == gid {
		return f.Chmod(info.Mode() &^ syscall.S_IRWXO)
	}
	if err := f.Chown(-1, gid); err != nil {
		return err
	}
	asOthersHad := (info.Mode() & syscall.S_IRWXO) << 3
	return f.Chmod(info.Mode()&syscall.S_IRWXU | asOthersHad)
}
