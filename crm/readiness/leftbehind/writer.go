// Package leftbehind decides which files a service has written, and so which of its data a failover would leave behind. The
// kernel does not record who wrote a file, so a [Writer] infers that from owners, times and the unit's configuration.
//
// It does no I/O: crm/service/standby/datasearch reads the machine. It only advises, and nothing may start or stop because of
// it. See DESIGN.md.
package leftbehind

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"systole/crm/readiness"
)

// UID is the number of an account.
type UID uint32

// Root is the superuser.
const Root UID = 0

// Role describes what an account is for.
type Role int

const (
	Daemon        Role = iota // a system account
	Person                    // a human user who has mail or files on this machine
	Administrator             // a human user who also uses a shell or sudo
)

// Account is a user of the machine.
type Account struct {
	Home string // "" if it has none of its own
	Role Role
}

// File is a regular file.
type File struct {
	Path     string
	Owner    UID
	Mode     fs.FileMode
	Size     int64
	Modified time.Time
}

// Unit is what is known about a unit of systemd.
type Unit struct {
	Name string
	// Started is zero if it has not run since the boot.
	Started time.Time
	// RecentRunsStart is when the oldest of its last few runs began; zero if the journal does not say.
	RecentRunsStart time.Time
	// RunsAs are the accounts of its processes. ServedUsers are accounts that it may switch to, as a mail server does.
	RunsAs, ServedUsers []UID
	// OpenFiles are the files that it has open for writing.
	OpenFiles []string
	// StateDirs are the directories in /var/lib and /var/spool that are named after the unit or its account.
	StateDirs []string
	// NamedPaths are the paths in its configuration and command line. HomePaths are those relative to a user's home (~/mail).
	NamedPaths, HomePaths []string
	// HasPAMFile is true if the unit has a PAM configuration, which suggests that the machine's users log in to it.
	HasPAMFile bool
}

// Writer is a unit together with the facts about its machine. Call [Writer.Wrote] for each file, then [Writer.DirOf].
type Writer struct {
	Unit
	// Neighbours are the running units of other services.
	Neighbours []Unit
	// AllStateDirs are the StateDirectory= paths of all other unit files, including those of units that do not run.
	AllStateDirs []string
	Account      func(UID) Account
}

// Evidence describes why a file counts as a unit's data.
type Evidence int

const (
	None      Evidence = iota
	OnlyOwner          // a guess: a backup or a cron job makes such files too
	Strong             // the unit has the file open, or its configuration names the file's directory
)

// Wrote returns the evidence that a file is data of the unit.
func (w Writer) Wrote(f File) Evidence {
	if slices.Contains(w.OpenFiles, f.Path) {
		return strongIf(MayBeData(f.Path))
	}
	e := w.evidence(f)
	if e == None || !MayBeData(f.Path) || w.belongsToNeighbour(f) {
		return None
	}
	return e
}

func strongIf(holds bool) Evidence {
	if holds {
		return Strong
	}
	return None
}

// evidence judges a file that the unit does not have open, by its location, its owner and its modification time.
func (w Writer) evidence(f File) Evidence {
	ofEarlierRun := !w.RecentRunsStart.IsZero() && f.Modified.After(w.RecentRunsStart) && !isCode(f)
	recent := w.AfterStart(f.Modified) || ofEarlierRun
	relativeToHome, isInHome := w.inHome(f)
	switch {
	case isInHome && w.mayActAs(f.Owner) && readiness.Within(relativeToHome, w.HomePaths...): // such as ~/mail/inbox
		return strongIf(recent || f.Size > 0)
	case isInHome && isDotfile(relativeToHome): // such as ~/.bash_history
		return None
	case (w.owns(f) || f.Owner != Root && w.Privileged()) && readiness.Within(f.Path, w.StateDirs...): // /var/lib/UNIT/…
		return strongIf(recent || f.Size > 0)
	case !recent, f.Owner == Root && isInstalled(f): // older than the unit's runs, or installed by root
		return None
	case w.deepestNamedDir(f.Path) != "": // recently changed, in a directory that the configuration names
		return strongIf(w.owns(f) || w.maySwitchTo(f.Owner) || f.Mode&othersWrite != 0)
	case isInHome && w.servesWholeHomes() && w.Account(f.Owner).Role == Person: // such as an upload to an FTP server
		return strongIf(w.maySwitchTo(f.Owner) && !strings.HasPrefix(relativeToHome, "."))
	case w.ownerSuggestsUnit(f):
		return OnlyOwner
	}
	return None
}

const othersWrite fs.FileMode = 0o002

// AfterStart reports whether t is after the start of the unit's present run.
func (u Unit) AfterStart(t time.Time) bool { return !u.Started.IsZero() && t.After(u.Started) }

// Uses reports whether the unit runs as an account other than root, or serves it.
func (u Unit) Uses(id UID) bool {
	return id != Root && (slices.Contains(u.RunsAs, id) || slices.Contains(u.ServedUsers, id))
}

// Privileged reports whether the unit has a process of root.
func (u Unit) Privileged() bool { return slices.Contains(u.RunsAs, Root) }

// servesWholeHomes is true for a server that logs users in, and does not confine itself to a part of their homes.
func (u Unit) servesWholeHomes() bool { return u.HasPAMFile && u.Privileged() && len(u.HomePaths) == 0 }

func (u Unit) mayActAs(id UID) bool { return u.Privileged() || u.Uses(id) }

// maySwitchTo reports whether the unit could act as an account, and nobody else is likely to write that account's files.
func (w Writer) maySwitchTo(id UID) bool {
	return id != Root && w.Privileged() && w.Account(id).Role != Administrator && !w.NeighbourUses(id)
}

// NeighbourUses reports whether another service works with an account.
func (w Writer) NeighbourUses(id UID) bool {
	return slices.ContainsFunc(w.Neighbours, func(n Unit) bool { return n.Uses(id) })
}

// owns reports whether a file belongs to one of the unit's accounts. Root counts only if the unit has no other.
func (u Unit) owns(f File) bool {
	return u.Uses(f.Owner) || f.Owner == Root && slices.Equal(u.RunsAs, []UID{Root})
}

// ownerSuggestsUnit reports whether the owner alone suggests that the unit wrote a recent file outside the paths that it names.
func (w Writer) ownerSuggestsUnit(f File) bool {
	if !w.Uses(f.Owner) {
		return false
	}
	inHome, isInHome := w.inHome(f)
	switch role := w.Account(f.Owner).Role; {
	case role == Administrator: // an administrator may well have written the file by hand
		return !isInHome && !w.Privileged()
	case role == Person && !slices.Contains(w.RunsAs, f.Owner):
		return isInHome && strings.Contains(inHome, "/") && !strings.HasPrefix(inHome, ".")
	}
	return true
}

func (w Writer) inHome(f File) (relative string, ok bool) {
	home := w.Account(f.Owner).Home
	if home == "" {
		return "", false
	}
	return strings.CutPrefix(f.Path, home+"/")
}

func isDotfile(relative string) bool { return relative[0] == '.' && path.Dir(relative) == "." }

// belongsToNeighbour reports whether another unit has the file open, or names a deeper directory around it than this unit does.
func (w Writer) belongsToNeighbour(f File) bool {
	ours := w.deepestNamedDir(f.Path)
	if declared := (Unit{StateDirs: w.AllStateDirs}).deepestNamedDir(f.Path); len(declared) > len(ours) {
		return true
	}
	return slices.ContainsFunc(w.Neighbours, func(n Unit) bool {
		isCloser := slices.Contains(n.RunsAs, f.Owner) && len(n.deepestNamedDir(f.Path)) > len(ours)
		return isCloser || slices.Contains(n.OpenFiles, f.Path)
	})
}

// deepestNamedDir returns the deepest of the unit's directories that contains a path; "" if none does.
func (u Unit) deepestNamedDir(name string) (place string) {
	for _, p := range slices.Concat(u.StateDirs, u.NamedPaths) {
		if len(p) > len(place) && readiness.Within(name, p) {
			place = p
		}
	}
	return place
}

// Dir is what [Writer.DirOf] must know about a directory.
type Dir struct {
	Owner UID
	Mode  fs.FileMode
	// Unmovable is true if it cannot be moved to shared storage as a whole, as it contains a mount point or a listed path.
	Unmovable bool
}

// DirOf returns the outermost directory around a file that still belongs to the unit, so that the user has to list only
// one. It returns "" for a file that is directly in a shared directory such as /var/lib.
func (w Writer) DirOf(f File, stat func(string) Dir) string {
	dir := path.Dir(f.Path)
	if IsCommon(dir) {
		return ""
	}
	for {
		parent := path.Dir(dir)
		isPublic := stat(dir).Mode&othersWrite != 0 // a world-writable drop directory is unrelated to its parent
		if isPublic || IsCommon(parent) || !w.canWidenTo(parent, stat(parent), f.Owner) {
			return dir
		}
		dir = parent
	}
}

// canWidenTo reports whether the unit's data directory may be widened to the directory name.
func (w Writer) canWidenTo(name string, dir Dir, owner UID) bool {
	account := w.Account(owner)
	isShared := slices.ContainsFunc(w.Neighbours, func(n Unit) bool {
		return slices.Contains(n.RunsAs, owner) && Contains(name, n.NamedPaths)
	})
	isNamed := w.deepestNamedDir(name) != ""
	switch {
	case dir.Unmovable, isShared, account.Role != Daemon && name == account.Home && !isNamed:
		return false
	case readiness.Within(name, w.StateDirs...), owner != Root && dir.Owner == owner:
		return true
	}
	return isNamed && (owner == Root || account.Role == Person)
}
