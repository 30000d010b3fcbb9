package usage

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/footprint"
	"systole/crm/readiness"
	"systole/crm/view/lists"
)

// This file finds what a standby lacks compared with the active node: files, permissions and disk space.

const minFreeBytes = 1 << 20

// Lacks lists what this machine lacks, given there, the server's usage on the node named active. Each result is a clause that
// completes the sentence "On NODE, ...". A path counts only if this machine's own configuration names it too, or
// the configuration on shared storage does.
func (s Server) Lacks(ctx context.Context, active string, there Usage) (lacks []string, _ error) {
	c, err := s.configuration(ctx)
	if err != nil {
		return nil, err
	}
	wanted := append(lists.Filter(there.Paths, func(path string) bool { return namesPath(c.paths, path) }), there.Moved...)
	for _, p := range there.Programs {
		if !s.Runs {
			wanted = append(wanted, p.Path)
		}
	}
	if missing := slices.DeleteFunc(lists.SortedSet(wanted), func(path string) bool { return !s.isMissing(path) }); len(missing) > 0 {
		lacks = append(lacks, fmt.Sprintf("there is no %s, which %s uses", joinFirst(missing, " or "), active))
	}
	for _, dir := range there.Mounts {
		if slices.Contains(wanted, dir) && s.isPrerequisite(dir) && isUnmounted(dir) {
			lacks = append(lacks, fmt.Sprintf("%s is empty, but %s has a file system mounted there", dir, active))
		}
	}
	if own := s.accountsChecksum(ctx); own != "" && there.Accounts != "" && own != there.Accounts {
		lacks = append(lacks, fmt.Sprintf("%s has other users or passwords than on %s", s.Server.Title, active))
	}
	if s.Runs && missedReload(Usage{Edited: c.edited, Loaded: later(s.unit.Changed, s.runningCode().Newest)}, there) {
		lacks = append(lacks, fmt.Sprintf("the server has not read its changed configuration (systemctl reload-or-restart %s)", s.Agent.Type))
	}
	return slices.Concat(lacks, s.restrictedDirs(wanted, active, there), missingMemberships(active, there), s.fullDisk(wanted)), ctx.Err()
}

func isUnmounted(dir string) bool { return !isMountPoint(dir) && isEmpty(dir) }

func isMountPoint(dir string) bool {
	var own, parent unix.Stat_t
	return unix.Stat(dir, &own) == nil && unix.Stat(dir+"/..", &parent) == nil && own.Dev != parent.Dev
}

func isEmpty(dir string) bool {
	f, err := os.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = f.Readdirnames(1)
	return err == io.EOF
}

// missedReload reports whether the configuration has changed on both nodes, but only the active node's server has reloaded it.
func missedReload(here, there Usage) bool {
	changedOnBoth := here.Edited.After(here.Loaded) && there.Edited.After(here.Loaded)
	return changedOnBoth && here.Edited.Before(time.Now()) && !there.Edited.After(there.Loaded)
}

// fullDisk returns a message about the first of the server's local directories whose file system is out of space or inodes.
func (s Server) fullDisk(paths []string) []string {
	for _, dir := range slices.Concat([]string{"/var/log"}, s.unit.Made, paths) {
		var disk unix.Statfs_t
		if s.Shared(dir) || unix.Statfs(dir+"/", &disk) != nil || disk.Blocks == 0 || disk.Flags&unix.ST_RDONLY != 0 {
			continue
		}
		noRoom := disk.Bavail*uint64(disk.Bsize) < minFreeBytes && disk.Bavail <= disk.Blocks/10
		if noRoom || disk.Files > 0 && disk.Ffree == 0 {
			return []string{"the file system of " + dir + " is full"}
		}
	}
	return nil
}

// accountsChecksum hashes the server's own user database. It returns "" if there is none, or if it is on shared storage.
func (s Server) accountsChecksum(ctx context.Context) string {
	listing := s.Server.Accounts
	places := slices.Concat(s.Server.Data, s.Server.Config)
	mountedWithin := slices.ContainsFunc(s.MountPoints, func(dir string) bool { return readiness.Within(dir, places...) })
	if listing.Command == nil || mountedWithin || slices.ContainsFunc(places, func(path string) bool { return !s.isPrerequisite(path) }) {
		return ""
	}
	text, ok := footprint.Output(ctx, listing.Command[0], listing.Command[1:]...)
	if !ok {
		return ""
	}
	sum := sha256.New()
	for _, line := range slices.Sorted(strings.Lines(text)) {
		fields := strings.Split(line, ":")
		for i, field := range fields {
			if len(fields) > slices.Max(listing.Fields) && slices.Contains(listing.Fields, i) {
				fmt.Fprintln(sum, field)
			}
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

func joinFirst(all []string, between string) string {
	const shown = 3
	if len(all) <= shown {
		return strings.Join(all, between)
	}
	return fmt.Sprintf("%s (and %d more)", strings.Join(all[:shown], between), len(all)-shown)
}

// Access says who may use a directory.
type Access struct {
	Owner string // "" for a UID without a local name
	Mode  fs.FileMode
}

func accessTo(info fs.FileInfo) Access {
	a := Access{Mode: info.Mode().Perm()}
	if u, err := user.LookupId(strconv.Itoa(int(info.Sys().(*syscall.Stat_t).Uid))); err == nil {
		a.Owner = u.Username
	}
	return a
}

// isStricter reports whether some user who can read a directory with the access other may be unable to read it with a.
func (a Access) isStricter(other Access) bool {
	const groupAndOthers, others = 0o055, 0o005
	onlyForOwner := a.Mode&others != others && a.Owner != other.Owner && other.Owner != "root" && other.Owner != ""
	return other.Mode&^a.Mode&groupAndOthers != 0 || onlyForOwner
}

// restrictedDirs describes the directories that are less accessible here than on the active node.
func (s Server) restrictedDirs(paths []string, active string, there Usage) (lacks []string) {
	for _, path := range lists.SortedSet(paths) {
		theirs, isDir := there.Access[path]
		info := s.statPrerequisite(path)
		if !isDir || info == nil {
			continue
		}
		if own := accessTo(info); own.isStricter(theirs) {
			lacks = append(lacks, fmt.Sprintf("%s has the owner %s and mode %o, but %s and %o on %s", path, own.Owner, own.Mode, theirs.Owner, theirs.Mode, active))
		}
	}
	return lacks
}

// memberships returns the groups of some users, by name. Root needs none.
func memberships(uids []uint32) map[string][]string {
	all := map[string][]string{}
	for _, uid := range uids {
		if u, err := user.LookupId(strconv.Itoa(int(uid))); err == nil && uid != 0 {
			all[u.Username] = groupsOf(u)
		}
	}
	return all
}

func groupsOf(u *user.User) (names []string) {
	ids, _ := u.GroupIds() // on an error there are none to compare
	for _, id := range ids {
		if g, err := user.LookupGroupId(id); err == nil {
			names = append(names, g.Name)
		}
	}
	return names
}

// missingMemberships describes the groups that a user is in only on the active node. Other checks report a missing user.
func missingMemberships(active string, there Usage) (lacks []string) {
	for _, name := range slices.Sorted(maps.Keys(there.Groups)) {
		u, err := user.Lookup(name)
		if err != nil {
			continue
		}
		own := groupsOf(u)
		for _, group := range there.Groups[name] {
			if !slices.Contains(own, group) {
				lacks = append(lacks, fmt.Sprintf("the user %s is not in the group %s, as it is on %s", name, group, active))
			}
		}
	}
	return lacks
}
