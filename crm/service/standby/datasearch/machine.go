package datasearch

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"systole/agents/support/footprint"
	"systole/crm/readiness"
	"systole/crm/readiness/leftbehind"
	"systole/crm/service/standby/samefiles"
)

// This file decides which file systems the search process may enter, and has functions that read them within limits.

type machine struct {
	request
	// root is a prefix for all paths. It is empty except in tests.
	root     string
	hostname string
	accounts *accounts
	// disks are the mount points of local file systems; excluded are all others, which the walk never enters.
	disks, excluded []string
	// sharedMounts are the current mount points of the devices that fail over.
	sharedMounts []string
	// aliases maps each directory that fails over to other paths with the same files, such as the source of a bind mount.
	aliases map[string][]string
}

// localTypes are the file systems that no other machine sees.
var localTypes = []string{"bcachefs", "btrfs", "ext2", "ext3", "ext4", "f2fs", "jfs", "reiserfs", "tmpfs", "xfs", "zfs"}

func openMachine(req request) (*machine, error) {
	mounted, err := footprint.Mounts()
	if err != nil {
		return nil, err
	}
	m := &machine{request: req, excluded: slices.Clone(req.MountPoints)}
	moving := map[string]bool{} // by device: whether the cluster mounts its root directory, so that it fails over
	for _, mount := range mounted {
		moving[mount.Device] = moving[mount.Device] || mount.Whole && slices.Contains(req.MountPoints, mount.Point)
	}
	for _, mount := range mounted {
		hasScripts := req.JobsOf != nil && mount.Type == "overlay" // a walk leaves those out, because containers have them
		isLocal := (slices.Contains(localTypes, mount.Type) || hasScripts) && !moving[mount.Device] && !req.RootOnly
		if isLocal || mount.Point == "/" {
			m.disks = append(m.disks, mount.Point)
		} else {
			m.excluded = append(m.excluded, mount.Point)
		}
		if moving[mount.Device] {
			m.sharedMounts = append(m.sharedMounts, mount.Point)
		}
	}
	var listed []string
	for _, v := range req.Services {
		listed = append(listed, v.Listed...)
	}
	if m.aliases, err = footprint.Aliases(listed); err != nil {
		return nil, err
	}
	for _, dir := range req.MountPoints { // also exclude each path with its symbolic links resolved
		if real, ok := m.resolve(filepath.Dir(dir)); ok {
			m.excluded = append(m.excluded, filepath.Join(real, filepath.Base(dir)))
		}
	}
	m.accounts = readAccounts(m)
	m.hostname, err = os.Hostname()
	return m, err
}

// resolve follows symbolic links. It returns false if they lead into an excluded file system.
func (m *machine) resolve(name string) (string, bool) {
	return samefiles.ResolveOutside(name, m.excluded)
}

// isLocal reports whether a path without symbolic links may be searched.
func (m *machine) isLocal(name string) bool {
	return !readiness.Within(name, m.excluded...) && !readiness.Covers(m.Except, name)
}

// stat is os.Lstat. Unlike other values of leftbehind.File, its result may be any kind of file.
func (m *machine) stat(name string) (f leftbehind.File, exists bool) {
	info, err := os.Lstat(m.root + name)
	if err != nil {
		return f, false
	}
	owner := leftbehind.UID(info.Sys().(*syscall.Stat_t).Uid)
	return leftbehind.File{Path: name, Owner: owner, Mode: info.Mode(), Size: info.Size(), Modified: info.ModTime()}, true
}

func (m *machine) exists(name string) bool {
	_, exists := m.stat(name)
	return exists
}

// list returns up to limit entries of a directory. It ignores errors, because services may remove directories at any time.
func (m *machine) list(dir string, limit int) []fs.DirEntry {
	f, err := os.OpenFile(m.root+dir, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	entries, _ := f.ReadDir(limit)
	return entries
}

// descend walks a tree breadth first until it has seen limit entries. visit returns the subdirectories to enter.
func (m *machine) descend(top string, limit int, visit func(dir string, entries []fs.DirEntry) []string) {
	share := limit / 4 // so that one large directory leaves something for the others
	for queue := []string{top}; len(queue) > 0 && limit > 0; queue = queue[1:] {
		entries := m.list(queue[0], share)
		limit -= len(entries) + 1
		for _, name := range visit(queue[0], entries) {
			if dir := filepath.Join(queue[0], name); !slices.Contains(m.excluded, dir) {
				queue = append(queue, dir)
			}
		}
	}
}

// pathsIn returns about limit paths from the upper levels of a tree.
func (m *machine) pathsIn(tree string, limit int) (paths []string) {
	m.descend(tree, limit, func(dir string, entries []fs.DirEntry) []string {
		for _, e := range entries {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
		return subdirectories(entries)
	})
	return paths
}

func subdirectories(entries []fs.DirEntry) (names []string) {
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return names
}
