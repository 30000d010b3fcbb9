package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"systole/agents/support/footprint"
	"systole/agents/support/nofollow"
	"systole/resources"
)

// This file moves the files of the jobs between the storage and the machine.

const (
	// AsideDir keeps the files that were taken away although the storage may lack them.
	AsideDir = "/var/lib/systole/jobs"
	stateDir = "/run/systole-jobs"
	unitDir  = "/etc/systemd/system.control"
	// stampPrefix begins the name of the file whose time is that of a persistent timer's last run.
	stampPrefix = "/var/lib/systemd/timers/stamp-"
)

// Resource is one instance of the agent, with its parameters.
type Resource struct {
	Root, ID, Store      string
	Follow, Dirs, Except []string
}

// placed has the files that follow and are in place, each with the checksum of its version on the storage.
type placed map[string]string

func (r Resource) stateFile() string { return r.Root + stateDir + "/" + r.ID }

// IsActive reports whether the resource runs on this machine.
func (r Resource) IsActive() bool {
	_, err := os.Stat(r.stateFile())
	return err == nil
}

func (r Resource) placed() placed {
	p := placed{}
	text, _ := os.ReadFile(r.stateFile()) // without it, nothing counts as saved
	_ = json.Unmarshal(text, &p)
	return p
}

func (r Resource) record(p placed) error {
	text, _ := json.Marshal(p) // it has only strings
	return errors.Join(os.MkdirAll(r.Root+stateDir, 0o700), nofollow.Replace(r.stateFile(), text, 0o600))
}

// sync puts the stored files in place, saves the changes of those that are, and gives back what no longer follows.
func (r Resource) sync(ctx context.Context) error {
	stored, err := r.stored()
	if err != nil {
		return err
	}
	wanted, before := r.wanted(ctx, stored), r.placed()
	if err := r.guardBoot(wanted); err != nil {
		return err
	}
	now := maps.Clone(before)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(wanted, stored)))) {
		err = errors.Join(err, r.syncFile(ctx, name, slices.Contains(wanted, name), now))
	}
	maps.DeleteFunc(now, func(name, _ string) bool { return !slices.Contains(wanted, name) })
	if !maps.Equal(before, now) {
		err = errors.Join(err, r.record(now))
	}
	return err
}

func (r Resource) syncFile(ctx context.Context, name string, follows bool, p placed) error {
	local, localErr := readFile(r.Root + name)
	saved, savedErr := readFile(r.Store + name)
	if err := errors.Join(localErr, savedErr); err != nil {
		return err
	}
	if _, isPlaced := p[name]; !isPlaced && saved.exists() && saved != local {
		if local.exists() && local.Content != saved.Content {
			if err := r.setAside(ctx, name); err != nil {
				return err
			}
		}
		if err := saved.writeTo(r.Root + name); err != nil {
			return err
		}
		local = saved
	}
	if !follows {
		return file{}.writeTo(r.Store + name)
	}
	if local != saved {
		if err := local.writeTo(r.Store + name); err != nil {
			return err
		}
	}
	p[name] = local.checksum()
	return nil
}

// stored returns the machine's paths of the files on the storage.
func (r Resource) stored() (names []string, _ error) {
	if err := os.Mkdir(r.Store, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	err := filepath.WalkDir(r.Store, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && e.Name() != temporaryName {
			names = append(names, strings.TrimPrefix(name, r.Store))
		}
		return err
	})
	return names, err
}

// wanted returns the files that follow. A crontab that has begun to follow goes on, whatever its user owns later.
func (r Resource) wanted(ctx context.Context, stored []string) (names []string) {
	for _, entry := range r.Follow {
		if resources.IsTimer(entry) {
			names = append(names, stampPrefix+entry)
		} else if filepath.IsAbs(entry) {
			names = append(names, filepath.Clean(entry))
		}
	}
	if !slices.Contains(r.Follow, resources.AccountJobs) {
		return names
	}
	crontabs := slices.Clone(stored)
	for _, dir := range resources.CrontabDirs {
		entries, _ := os.ReadDir(r.Root + dir) // a machine has only one of them
		for _, e := range entries {
			if e.Type().IsRegular() {
				crontabs = append(crontabs, dir+"/"+e.Name())
			}
		}
	}
	for _, name := range crontabs {
		user := resources.CrontabUser(name)
		if user == "" || user == "root" || slices.Contains(names, name) || r.isExcepted(name) {
			continue
		}
		if slices.Contains(stored, name) || footprint.IsAccountOf(ctx, user, r.Dirs) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (r Resource) isExcepted(name string) bool {
	return name != "/" && (r.isExcepted(filepath.Dir(name)) || slices.ContainsFunc(r.Except, func(pattern string) bool {
		matches, _ := filepath.Match(filepath.Clean(pattern), name)
		return matches
	}))
}

// takeAway removes the files from the machine. It deletes only those that the storage has.
func (r Resource) takeAway(ctx context.Context) (err error) {
	p := r.placed()
	for _, name := range r.Follow { // the storage may never have answered
		if _, isPlaced := p[name]; !isPlaced && filepath.IsAbs(name) {
			p[name] = ""
		}
	}
	for name, checksum := range p {
		if local, unread := readFile(r.Root + name); unread == nil && local.checksum() == checksum {
			err = errors.Join(err, file{}.writeTo(r.Root+name))
		} else if unread != nil || local.exists() {
			err = errors.Join(err, r.setAside(ctx, name))
		}
	}
	if err == nil {
		err = r.guardBoot(nil)
	}
	return errors.Join(err, os.Remove(r.stateFile()))
}

// asideArguments are those with which mv keeps a file in [AsideDir], beside any earlier versions.
func (r Resource) asideArguments(name string) []string {
	kept := r.Root + AsideDir + "/" + strings.ReplaceAll(name[1:], "/", "_")
	return []string{"--backup=numbered", "--no-target-directory", r.Root + name, kept}
}

func (r Resource) setAside(ctx context.Context, name string) error {
	return errors.Join(os.MkdirAll(r.Root+AsideDir, 0o700), run(ctx, "mv", r.asideArguments(name)...))
}

// guardBoot installs the unit that sets some files aside after a crash, or removes it for none.
func (r Resource) guardBoot(names []string) error {
	name := "systole-" + r.ID + ".service"
	unit, link := r.Root+unitDir+"/"+name, r.Root+unitDir+"/sysinit.target.wants/"+name
	if len(names) == 0 {
		return errors.Join(file{}.writeTo(link), file{}.writeTo(unit))
	}
	text := fmt.Sprintf(bootUnit, r.ID, r.stateFile(), r.Root+AsideDir)
	for _, name := range names {
		text += "ExecStart=-/bin/mv " + strings.Join(r.asideArguments(name), " ") + "\n"
	}
	if current, _ := readFile(unit); current.Content == text {
		return nil
	}
	if err := ownFile("../"+name, fs.ModeSymlink).writeTo(link); err != nil {
		return err
	}
	return ownFile(text, 0o644).writeTo(unit)
}

// bootUnit needs its condition because systemd may start what sysinit.target wants at any later time too.
const bootUnit = `[Unit]
Description=Set aside the jobs of %s, which the cluster has not stopped
DefaultDependencies=no
After=local-fs.target
Before=sysinit.target
ConditionPathExists=!%s
[Service]
Type=oneshot
StandardError=null
ExecStart=/bin/mkdir -p -m 700 %s
`

// Withdraw sets aside a standby's own copies of some files. It does nothing if the service has arrived meanwhile.
func (r Resource) Withdraw(ctx context.Context, names []string) (err error) {
	for _, name := range names {
		if _, missing := os.Lstat(r.Root + name); missing == nil && !r.IsActive() {
			err = errors.Join(err, r.setAside(ctx, name))
		}
	}
	return err
}

// GiveBack moves all files from the storage to this machine. The resource must be stopped.
func (r Resource) GiveBack(ctx context.Context) error {
	stored, err := r.stored()
	for _, name := range stored {
		err = errors.Join(err, r.syncFile(ctx, name, false, placed{}))
	}
	return err
}
