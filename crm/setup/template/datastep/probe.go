package datastep

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"systole/agents/support/nofollow"
)

// This file writes and removes a "probe": a directory with a random name on the site's storage. A web server
// that serves it thereby proves that it uses that storage, and not an old copy of the site.

const (
	probePrefix = "systole-probe-"
	// ProbePattern matches the name of a probe.
	ProbePattern = probePrefix + "*"
	// ProbeText is the content of each of the [ProbeFiles].
	ProbeText = "/* This file is on the storage that fails over. */"
)

// ProbeFiles are the paths in a probe. The first has an .htaccess beside it that lifts the site's password and
// rewrite rules. The second is for a server that forbids such a file. They are style sheets, because a site is least
// likely to refuse those.
var ProbeFiles = []string{"open/probe.css", "probe.css"}

const probeHtaccess = "Require all granted\n<IfModule rewrite_module>\nRewriteEngine Off\n</IfModule>\n"

// PlaceProbe puts a probe into served, a directory below the storage's mount point, and returns its path.
func PlaceProbe(mountPoint, served string) (string, error) {
	root, err := nofollow.OpenRoot(mountPoint)
	if err != nil {
		return "", err
	}
	defer root.Close()
	// It is made in the mount point, where only root can write, and then moved.
	// In served, PHP could swap a directory for a link meanwhile.
	name := probePrefix + strings.ToLower(rand.Text())
	defer root.RemoveAll(name)
	err = root.MkdirAll(name+"/open", 0o755)
	err = errors.Join(err, root.Chmod(name, 0o755), root.Chmod(name+"/open", 0o755)) // whatever the umask is
	texts := map[string]string{ProbeFiles[0]: ProbeText, ProbeFiles[1]: ProbeText, "open/.htaccess": probeHtaccess}
	for file, text := range texts {
		err = errors.Join(err, root.WriteFile(name+"/"+file, []byte(text), 0o644), root.Chmod(name+"/"+file, 0o644))
	}
	if err != nil {
		return "", err
	}
	probe := filepath.Join(served, name)
	return probe, root.Rename(name, strings.TrimPrefix(probe, mountPoint+"/"))
}

// RemoveProbes removes all probes from served. It reports no error, because one that stays does no harm.
func RemoveProbes(mountPoint, served string) {
	root, err := nofollow.OpenRoot(mountPoint)
	if err != nil {
		return
	}
	defer root.Close()
	probes, _ := fs.Glob(root.FS(), filepath.Join(strings.TrimPrefix(served, mountPoint+"/"), ProbePattern))
	for _, probe := range probes {
		_ = root.RemoveAll(probe)
	}
}

// addProbe leaves a probe in a new site, so that the command which starts the site can request it from either
// machine. The site's first backup removes it.
func (l Layout) addProbe() error {
	served := l.Docroot
	if l.Package != "" {
		served = l.path(contentDir)
	}
	_, err := PlaceProbe(l.Dir, served)
	return err
}
