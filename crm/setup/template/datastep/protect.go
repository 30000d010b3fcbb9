package datastep

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// This file write-protects a mount point whose files were set aside. Most jobs run as root, which ignores permissions,
// so it uses the immutable flag. That does not hinder a mount. Package scripts must write there, so dpkg lifts the flag
// while it runs.
//
// A shell script sets and lifts the flag, because dpkg must go on working after a downgrade or removal of Systole.

// protection is the script's first argument, which it passes to chattr.
type protection string

const (
	writeProtect protection = "+i"
	allowWrites  protection = "-i"
)

// protectionText is the script. Its two %s are the directory, and find's arguments that skip what stays writable.
//
// Systole passes a second argument, a path that leads beneath any mount. dpkg passes none, and the script then leaves
// a mounted directory alone. It checks again after cd, which pins what it has entered, so that a failover at that
// moment cannot make it protect the real data.
const protectionText = `# Written by crm template service. Run this with +i or -i to forbid or allow writes to the unused mount point.
dir=%s
if [ -n "$2" ]; then
	cd -P "$2" 2>/dev/null || exit
else
	! mountpoint -q "$dir" && cd "$dir" && ! mountpoint -q "$dir" || exit 0
fi
change() { find . -xdev %s\( -type d -o -type f \) -exec chattr "$1" {} +; }
# On overlayfs, the first attempt may fail with the flags of the lower layer.
change "$1" 2>/dev/null || change "$1"
`

// protectionScript returns the script for a directory. It is only a comment if the flag cannot or must not be used.
func (h Host) protectionScript(ctx context.Context, local beneath, kept keptFiles) string {
	if _, err := unix.IoctlGetUint32(local.dirFD, unix.FS_IOC_GETFLAGS); err != nil {
		return "# This file system has no immutable flag.\n"
	}
	if h.Programs.Has("rpm") && h.run(ctx, "rpm", "--query", "--file", local.dir) == nil {
		return "# RPM could not upgrade the package that owns this directory if it were immutable.\n"
	}
	exceptions := ""
	for _, dir := range kept.writable {
		exceptions += "-path " + ShellQuote("./"+dir) + " -prune -o "
	}
	return fmt.Sprintf(protectionText, ShellQuote(local.dir), exceptions)
}

// ShellQuote makes one word of a shell command of any text.
func ShellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// runProtection runs the directory's script, which is stored in its [AsideFile].
func (c ownCopy) runProtection(change protection) operation {
	return program("sh", c.asideFile, string(change), c.self())
}

// updateDpkgHook makes dpkg run the service's scripts, or removes the hook when none is left.
func (s Service) updateDpkgHook(_ context.Context, h Host) error {
	hook, scripts := h.systemPath("etc/dpkg/dpkg.cfg.d", "systole-"+s.Attribute), asideDir(s.Storage.MarkFile)
	aside, err := s.dirsSetAside()
	switch {
	case err != nil:
		return err
	case aside == nil:
		return errors.Join(os.RemoveAll(hook), os.RemoveAll(scripts))
	case !isDirectory(filepath.Dir(hook)): // this distribution has no dpkg
		return nil
	}
	// dpkg gives up if a hook fails.
	const command = `for script in %s/*; do [ ! -f "$script" ] || sh "$script" %s || true; done`
	const header = "# Written by crm template service: packages may write to the unused mount points of %s.\n"
	return writeDurably(hook, fmt.Sprintf(header, s.Name)+
		"pre-invoke="+fmt.Sprintf(command, scripts, allowWrites)+"\n"+
		"post-invoke="+fmt.Sprintf(command, scripts, writeProtect)+"\n")
}
