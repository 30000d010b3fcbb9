package usage

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/footprint"
	"systole/crm/view/lists"
	"systole/crm/view/readiness"
)

// This file compares a standby with the active node. What is wrong on both does not count against a failover.

const (
	// expiresSoon leaves time for a node that renews its own certificates.
	expiresSoon  = 7 * 24 * time.Hour
	minFreeBytes = 1 << 20
)

// Lacks lists what this machine lacks of the usage there, on the node active, as clauses that continue "On b, ". A path
// counts only if this machine's own configuration names it too.
func (s Server) Lacks(ctx context.Context, active string, there Usage) (lacks []string, _ error) {
	named, edited, err := s.configuredPaths(ctx)
	if err != nil {
		return nil, err
	}
	wanted := slices.DeleteFunc(slices.Clone(there.Paths), func(path string) bool {
		return !slices.ContainsFunc(named, func(own string) bool { return own == path || filepath.Dir(own) == path })
	})
	for _, p := range there.Programs {
		if !s.Runs {
			wanted = append(wanted, p.Path)
		}
	}
	if missing := slices.DeleteFunc(lists.SortedSet(wanted), func(path string) bool { return !s.lacks(path) }); len(missing) > 0 {
		lacks = append(lacks, fmt.Sprintf("there is no %s, which %s uses", joinFirst(missing, " or "), active))
	}
	for _, dir := range there.Mounts {
		if slices.Contains(wanted, dir) && s.isPrerequisite(dir) && isUnmounted(dir) {
			lacks = append(lacks, fmt.Sprintf("%s is empty, but %s has a file system mounted there", dir, active))
		}
	}
	for _, path := range named {
		if theirs, isCertificate := there.Expiry[path]; isCertificate && isOutdated(s.expiry(path), theirs) {
			lacks = append(lacks, fmt.Sprintf("the certificate %s is valid only until %s, but %s has a newer one", path, s.expiry(path).Format(time.DateOnly), active))
		}
	}
	if own := s.accountsChecksum(ctx); own != "" && there.Accounts != "" && own != there.Accounts {
		lacks = append(lacks, fmt.Sprintf("%s has other users or passwords than on %s", s.Server.Title, active))
	}
	if s.Runs && missedReload(Usage{Edited: edited, Loaded: later(s.unit.Changed, s.code().Newest)}, there) {
		lacks = append(lacks, fmt.Sprintf("the server has not read its changed configuration (systemctl reload-or-restart %s)", s.Agent.Type))
	}
	return slices.Concat(lacks, s.restrictedDirs(wanted, active, there), missingMemberships(active, there), s.fullDisk(wanted)), ctx.Err()
}

// isUnmounted reports whether dir is empty and no mount point.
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

// isOutdated reports whether the local certificate expires soon, while the active node has a much newer one.
func isOutdated(own, theirs time.Time) bool {
	return !own.IsZero() && own.Before(theirs) && time.Until(own) < min(expiresSoon, time.Until(theirs)/10)
}

// missedReload says whether both nodes have got a change, and only the active one has loaded it.
func missedReload(here, there Usage) bool {
	changedOnBoth := here.Edited.After(here.Loaded) && there.Edited.After(here.Loaded)
	return changedOnBoth && here.Edited.Before(time.Now()) && !there.Edited.After(there.Loaded)
}

// fullDisk names the first of the server's directories in which it could not write.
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

// accountsChecksum hashes the server's own users and passwords. It returns "" if there are none, or they fail over with the data.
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
