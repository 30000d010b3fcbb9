package usage

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/footprint"
	"systole/agents/support/process"
	"systole/crm/service/standby/samefiles"
)

// This file notices that a configuration has been edited, without opening any of its files.

// Stamps are the versions of the files and directories from which something was read.
type Stamps struct {
	// remote are those on a network file system that the cluster mounts. A child process looks at them: if their server hangs,
	// whoever waits for it keeps the mount busy, and an unmount can kill a child, but not the daemon.
	local, remote map[string]stamp
}

// stamp is zero for an absent path. The time of the last change cannot be set back.
type stamp struct {
	inode   uint64
	changed int64 // in nanoseconds
}

// clockTick is more than the time of a file may lag behind the clock.
const clockTick = 20 * time.Millisecond

var networkFileSystems = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "fuse.glusterfs", "gfs2", "ocfs2"}

// stampAll stamps some files, and the directories in which a pattern may get a new match. began is when their reading began.
func (m Machine) stampAll(ctx context.Context, patterns []string, began time.Time) Stamps {
	all, onNetwork := Stamps{map[string]stamp{}, map[string]stamp{}}, m.networkMounts()
	for _, path := range patterns {
		for hasWildcard(path) {
			path = filepath.Dir(path)
		}
		if _, isLocal := samefiles.ResolveOutside(path, onNetwork); isLocal {
			all.local[path] = stampOf(path)
		} else {
			all.remote[path] = stamp{}
		}
	}
	all.remote = stampInChild(ctx, all.remote)
	for _, stamps := range []map[string]stamp{all.local, all.remote} {
		for path, s := range stamps {
			if changed := time.Unix(0, s.changed); changed.After(began.Add(-clockTick)) && changed.Before(time.Now()) {
				stamps[path] = stamp{inode: s.inode} // it may have been read before that change, so it counts as outdated
			}
		}
	}
	return all
}

// AreCurrent reports whether nothing has changed.
func (s Stamps) AreCurrent(ctx context.Context) bool {
	for path, then := range s.local {
		if stampOf(path) != then {
			return false
		}
	}
	return maps.Equal(s.remote, stampInChild(ctx, s.remote))
}

// networkMounts returns those of the cluster's mount points that now have a network file system.
func (m Machine) networkMounts() (dirs []string) {
	table, _ := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > 2 && slices.Contains(m.MountPoints, f[1]) && slices.Contains(networkFileSystems, f[2]) {
			dirs = append(dirs, f[1])
		}
	}
	return dirs
}

// stampOf follows links.
func stampOf(path string) stamp {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return stamp{}
	}
	return stamp{st.Ino, st.Ctim.Nano()}
}

// stampInChild returns new stamps for the same paths.
func stampInChild(ctx context.Context, old map[string]stamp) map[string]stamp {
	if len(old) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, childTimeout)
	defer cancel()
	args := slices.AppendSeq([]string{"-L", "-c", "%i %.9Z %n", "--"}, maps.Keys(old))
	output, _ := outputOf(ctx, process.Command{Path: footprint.Program("stat"), Args: args, Env: plainEnvironment}) // some may be absent
	found, now := parseStamps(output), map[string]stamp{}
	for path := range old {
		now[path] = found[path]
	}
	return now
}

// parseStamps reads lines of the form INODE SECONDS.NANOSECONDS PATH.
func parseStamps(output string) map[string]stamp {
	all := map[string]stamp{}
	for line := range strings.Lines(output) {
		var inode uint64
		var seconds, nanoseconds int64
		numbers, path, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " /")
		if _, err := fmt.Sscanf(numbers, "%d %d.%d", &inode, &seconds, &nanoseconds); err == nil {
			all["/"+path] = stamp{inode, time.Unix(seconds, nanoseconds).UnixNano()}
		}
	}
	return all
}
