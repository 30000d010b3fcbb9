package ruleset

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"
)

// This file finds the firewall files that a boot loads, and replaces those that have our rules. Our tables name their network
// device. If that does not exist yet at boot, nft refuses the whole file, and the machine has no firewall.

// bootFiles are the files in /etc from which distributions load the firewall.
var bootFiles = []string{"nftables.conf", "sysconfig/nftables.conf", "iptables/rules.v4", "iptables/rules.v6", "sysconfig/iptables", "sysconfig/ip6tables"}

// CleanSaved takes our rules out of the firewall that is loaded at boot. etc is the directory /etc. It keeps a copy of
// each file that it changes, and returns the paths of the copies. Its error names the files that still have our rules.
func CleanSaved(etc string) (copies []string, err error) {
	for file := range savedFiles(etc) {
		rest, name, failure := withoutOurs(file.text)
		if name == "" { // the file has no table or chain of ours
			continue
		}
		if failure == nil {
			failure = file.replace(rest)
		}
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("%w, which Systole could not do (%w)", file.warning(name), failure))
			continue
		}
		copies = append(copies, file.copyPath())
	}
	return copies, err
}

// savedFile is a firewall file as it was read.
type savedFile struct {
	path     string // without symbolic links
	info     fs.FileInfo
	text     string
	included bool // another file includes it
}

// warning tells the administrator that the file has the table or chain with this name.
func (f savedFile) warning(name string) error {
	return fmt.Errorf("%s contains %s, so it may fail to load at boot or bring back outdated rules: "+
		"delete Systole's rules from that file", f.path, name)
}

// copyPath returns where the file is kept. The copy of an included file is hidden, or a pattern such as "*" would load it too.
func (f savedFile) copyPath() string {
	dir, name := filepath.Split(f.path)
	if f.included {
		name = "." + name
	}
	return dir + name + ".with-systole"
}

// replace gives the file a new text in one step, with the same owner, mode and security labels.
func (f savedFile) replace(text string) error {
	next, err := renameio.NewPendingFile(f.path, renameio.WithTempDir(filepath.Dir(f.path)), renameio.WithStaticPermissions(f.info.Mode().Perm()))
	if err != nil {
		return err
	}
	defer next.Cleanup()
	owner := f.info.Sys().(*syscall.Stat_t)
	_, err = next.WriteString(text)
	if err := errors.Join(err, next.Chown(int(owner.Uid), int(owner.Gid)), copyAttributes(f.path, next.File), next.Sync()); err != nil {
		return err
	}
	if f.isBeingChanged() {
		return errors.New("another program is writing it")
	}
	// The copy is the old file itself, so it also gets what a program writes that opens the file at this very moment.
	if err := os.Remove(f.copyPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Link(f.path, f.copyPath()); err != nil {
		return err
	}
	return next.CloseAtomicallyReplace()
}

// isBeingChanged reports whether the file is open for writing, as during "nft list ruleset >FILE", or has changed since it was read.
func (f savedFile) isBeingChanged() bool {
	file, err := os.Open(f.path)
	if err != nil {
		return true
	}
	defer file.Close()
	if _, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK); errors.Is(err, unix.EAGAIN) { // refused if there is a writer
		return true
	}
	now, err := file.Stat()
	return err != nil || !os.SameFile(now, f.info) || now.Size() != f.info.Size() || !now.ModTime().Equal(f.info.ModTime())
}

// copyAttributes copies the extended attributes, which hold the SELinux label and the access control list.
func copyAttributes(from string, to *os.File) error {
	const maxSize = 64 << 10 // of the list, and of each value, in Linux
	buffer := make([]byte, maxSize)
	size, err := unix.Listxattr(from, buffer)
	if err != nil {
		return nil // the file system has none
	}
	for name := range strings.FieldsFuncSeq(string(buffer[:size]), func(r rune) bool { return r == 0 }) {
		if size, err = unix.Getxattr(from, name, buffer); err == nil {
			err = unix.Fsetxattr(int(to.Fd()), name, buffer[:size], 0)
		}
		if err != nil {
			return fmt.Errorf("cannot keep the attribute %s: %w", name, err)
		}
	}
	return nil
}

// savedFiles yields each of the bootFiles, and of the files that they include, once. It skips those that it cannot read.
func savedFiles(etc string) iter.Seq[savedFile] {
	return func(yield func(savedFile) bool) {
		var queue, seen []string
		for _, name := range bootFiles {
			queue = append(queue, filepath.Join(etc, name))
		}
		for i := 0; i < len(queue); i++ {
			file, err := readSaved(queue[i])
			if err != nil || slices.Contains(seen, file.path) {
				continue
			}
			file.included = i >= len(bootFiles) // the queue begins with the bootFiles, and grows by what they include
			seen, queue = append(seen, file.path), append(queue, includedBy(file.text, etc)...)
			if !yield(file) {
				return
			}
		}
	}
}

func readSaved(path string) (f savedFile, err error) {
	if f.path, err = filepath.EvalSymlinks(path); err != nil {
		return f, err
	}
	if f.info, err = os.Stat(f.path); err != nil {
		return f, err
	}
	if !f.info.Mode().IsRegular() {
		return f, fs.ErrInvalid
	}
	text, err := os.ReadFile(f.path)
	f.text = string(text)
	return f, err
}

var includeLine = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?m)^\s*include\s+"([^"]+)"`) })

// includedBy returns the files that a text includes. As in nft, a wildcard matches no hidden file.
func includedBy(text, etc string) (files []string) {
	if !strings.Contains(text, "include") { // a long blocklist need not be matched
		return nil
	}
	isHidden := func(path string) bool { return strings.HasPrefix(filepath.Base(path), ".") }
	for _, line := range includeLine().FindAllStringSubmatch(text, -1) {
		pattern := line[1]
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join(etc, pattern)
		}
		matches, _ := filepath.Glob(pattern) // a malformed pattern includes nothing
		if !isHidden(pattern) {
			matches = slices.DeleteFunc(matches, isHidden)
		}
		files = append(files, matches...)
	}
	return files
}
