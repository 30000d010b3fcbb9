package leftbehind

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"systole/crm/readiness"
)

// This file classifies paths as data, temporary files or code, by the Filesystem Hierarchy Standard and common naming habits.

var (
	// machineTrees have only what is temporary, or belongs to the operating system.
	machineTrees = []string{
		"/boot", "/dev", "/proc", "/run", "/sys", "/snap", "/tmp", "/var/backups", "/var/cache", "/var/crash", "/var/lock",
		"/var/log", "/var/run", "/var/tmp", "/etc/systemd", "/etc/systole", "/var/lib/apt", "/var/lib/dnf", "/var/lib/dpkg",
		"/var/lib/nfs", "/var/lib/rpm", "/var/lib/sss", "/var/lib/systemd", "/var/lib/systole", "/var/spool/cron",
	}
	// commonDirs are shared by all programs.
	commonDirs = []string{
		"/", "/etc", "/etc/default", "/home", "/media", "/mnt", "/opt", "/root", "/srv", "/usr", "/usr/lib", "/usr/local",
		"/usr/share", "/var", "/var/lib", "/var/lib/private", "/var/local", "/var/opt", "/var/spool",
	}

	scratchDir  = regexp.MustCompile(`(?i)/(logs?|te?mp|\.git|([^/]*[._-])?caches?|__pycache__)/`)
	scratchFile = regexp.MustCompile(`(?i)([/._-]log|\.(out|err|pid|lock|cache|tmp|swp))([.-][\d._-]+)?(\.(txt|old|gz|xz|zst))?$`)
	// oldCopyDir matches what crm template service has set aside, such as /var/lib/postgresql.before-pg/.
	oldCopyDir = regexp.MustCompile(`[^/]\.(before|standby)-[\w-]+(\.~\d+~)?/`)

	codeExtensions = []string{
		".conf", ".cfg", ".cnf", ".ini", ".yaml", ".yml", ".toml", ".env", ".service", ".pem", ".crt", ".key",
		".py", ".pl", ".pm", ".rb", ".sh", ".js", ".php", ".jar", ".so",
	}
)

// MayHoldData is false for a directory of logs, caches, old copies or the machine's own state.
func MayHoldData(dir string) bool {
	return !readiness.Within(dir, machineTrees...) && !scratchDir.MatchString(dir+"/") && !oldCopyDir.MatchString(dir+"/")
}

// MayBeData is [MayHoldData] for a file.
func MayBeData(file string) bool {
	return MayHoldData(path.Dir(file)) && !scratchFile.MatchString(file)
}

// IsCommon reports whether a directory belongs to no single program.
func IsCommon(dir string) bool { return slices.Contains(commonDirs, dir) }

// isInstalled reports whether a file seems to be a program or its configuration, which root edits and upgrades.
func isInstalled(f File) bool {
	inSystem := readiness.Within(f.Path, "/etc", "/usr") && !readiness.Within(f.Path, "/usr/local")
	return inSystem || isCode(f)
}

func isCode(f File) bool {
	return f.Mode&0o100 != 0 || slices.Contains(codeExtensions, path.Ext(f.Path))
}

// Contains reports whether one of the paths is dir or is below it.
func Contains(dir string, paths []string) bool {
	return slices.ContainsFunc(paths, func(p string) bool { return readiness.Within(p, dir) })
}

var nameSuffix = regexp.MustCompile(`(-server|-daemon|[-\d.]*\d.*)$`)

// PathsNamedAfter returns the paths in parents that could be named after a unit or account, such as /var/lib/php for php8.2-fpm.
func PathsNamedAfter(name string, parents ...string) (paths []string) {
	name, _, _ = strings.Cut(strings.TrimSuffix(name, ".service"), "@")
	for _, parent := range parents {
		for _, base := range slices.Compact([]string{name, nameSuffix.ReplaceAllString(name, "")}) {
			if base != "" {
				paths = append(paths, path.Join(parent, base))
			}
		}
	}
	return paths
}
