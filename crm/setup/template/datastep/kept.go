package datastep

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// This file decides what stays in a directory that is set aside:
// the few files without which the machine itself would break.

// keptFiles has paths relative to a directory. Their parent directories stay too.
type keptFiles struct {
	whole    []string // files, links and entire directories
	writable []string // directories that stay without their other contents, and are not write-protected
}

func (k keptFiles) isEmpty() bool { return len(k.whole)+len(k.writable) == 0 }

// below returns the paths that are in an entry of the directory, relative to that entry. The entry itself is ".".
func (k keptFiles) below(name string) keptFiles {
	return keptFiles{whole: relativeTo(name, k.whole...), writable: relativeTo(name, k.writable...)}
}

// relativeTo returns those paths that are in dir, relative to it.
func relativeTo(dir string, paths ...string) (inside []string) {
	for _, path := range paths {
		if relative, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(relative) {
			inside = append(inside, relative)
		}
	}
	return inside
}

// keptIn returns what must stay in a directory: the files that logins need, those to which links in /etc lead,
// and Postfix's maildrop.
func (h Host) keptIn(local beneath) (kept keptFiles, _ error) {
	homes, err := h.homesIn(local)
	if err != nil {
		return keptFiles{}, err
	}
	for _, home := range homes {
		kept.addLoginFiles(local, home)
	}
	for _, target := range h.linkTargetsIn(local.dir) {
		kept.whole = append(kept.whole, fileAndLinksTo(local, target)...)
	}
	// Without this directory, Postfix's sendmail would try again forever, and such processes would pile up.
	kept.writable = append(kept.writable, relativeTo(local.dir, h.systemPath(postfixQueue, "maildrop"))...)
	return kept, nil
}

// homesIn returns the homes of the accounts that can log in, relative to the directory. All entries of /home count,
// because their users may come from a directory service.
func (h Host) homesIn(local beneath) (homes []string, _ error) {
	const homeField, shellField = 5, 6
	noLoginShells := []string{"nologin", "false"}
	accounts, err := linesOf(h.systemPath("etc/passwd"))
	if err != nil {
		return nil, err
	}
	for _, account := range accounts {
		fields := strings.Split(account, ":")
		if len(fields) > shellField && !slices.Contains(noLoginShells, filepath.Base(fields[shellField])) {
			homes = append(homes, relativeTo(local.dir, fields[homeField])...)
		}
	}
	if local.dir == h.systemPath("home") {
		entries, _ := os.ReadDir(local.self())
		for _, entry := range entries {
			homes = append(homes, entry.Name())
		}
	}
	slices.Sort(homes)
	isMissing := func(home string) bool { return !isDirectory(local.self() + home) }
	return slices.DeleteFunc(slices.Compact(homes), isMissing), nil
}

// addLoginFiles keeps what a login may need: .ssh, and files such as .profile or .google_authenticator. Some logins
// also write to the home, so it stays writable, unless it is the service's directory itself.
func (k *keptFiles) addLoginFiles(local beneath, home string) {
	entries, _ := os.ReadDir(local.self() + home)
	for _, entry := range entries {
		isDotFile := strings.HasPrefix(entry.Name(), ".") && !entry.IsDir()
		if isDotFile || entry.Name() == ".ssh" {
			k.whole = append(k.whole, filepath.Join(home, entry.Name()))
		}
	}
	if home == "." {
		k.writable = append(k.writable, ".ssh")
	} else {
		k.writable = append(k.writable, home)
	}
}

// linkTargetsIn returns the paths, relative to dir, to which symbolic links in /etc lead. For example, systemctl enable
// /opt/app/app.service makes such a link, and the unit would vanish with its file.
func (h Host) linkTargetsIn(dir string) (targets []string) {
	_ = filepath.WalkDir(h.systemPath("etc"), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type() == fs.ModeSymlink {
			targets = append(targets, relativeTo(dir, linkTarget(path, filepath.Dir(path)))...)
		}
		return nil
	})
	return targets
}

// linkTarget returns the absolute target of a symbolic link that is in dir, or "" for any other file.
func linkTarget(link, dir string) string {
	target, err := os.Readlink(link)
	if err != nil || filepath.IsAbs(target) {
		return target
	}
	return filepath.Join(dir, target)
}

// fileAndLinksTo returns the regular file at a relative path, with the symbolic links on the way to it, such as
// "current" in current/app.service. It returns nil if the path leads to anything else, or out of the directory.
func fileAndLinksTo(local beneath, path string) (links []string) {
	const maxLinks = 8
	// The path is resolved one name at a time. After each link, that begins again at the top of the directory.
	reached, remaining := ".", strings.Split(path, "/")
	for len(remaining) > 0 && len(links) <= maxLinks {
		next := filepath.Join(reached, remaining[0])
		remaining = remaining[1:]
		target := linkTarget(local.self()+next, filepath.Join(local.dir, reached))
		if target == "" {
			reached = next
			continue
		}
		inside := relativeTo(local.dir, target)
		if inside == nil {
			return nil
		}
		links = append(links, next)
		reached, remaining = ".", append(strings.Split(inside[0], "/"), remaining...)
	}
	if info, err := os.Lstat(local.self() + reached); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	return append(links, reached)
}
