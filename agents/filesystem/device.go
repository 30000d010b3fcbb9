package filesystem

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"systole/agents/support/process"
)

type device struct {
	path string
	dev  string // "major:minor"; "" for an image file that is not attached to a loop device
}

// errNoDevice means that the configured device does not exist on this node.
var errNoDevice = errors.New("no such device on this node")

func (c config) find(ctx context.Context) (device, error) {
	path := c.device
	if tag, ok := c.tag(); ok {
		var err error
		if path, err = findByTag(ctx, tag); err != nil {
			return device{}, err
		}
	}
	info, err := os.Stat(path) // a directory of devices does not hang
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return device{}, fmt.Errorf("%s: %w", path, errNoDevice)
	case err != nil:
		return device{}, fmt.Errorf("cannot access the device: %w", err)
	case info.Mode().IsRegular():
		return device{path, loopOf(path)}, nil
	case info.Mode()&fs.ModeType != fs.ModeDevice:
		return device{}, fmt.Errorf("%s is not a block device", path)
	}
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return device{}, fmt.Errorf("cannot access the device: %w", err)
	}
	return device{real, deviceNumber(real)}, nil
}

// findByTag returns the path of the device with a tag: udev's link if there is one, or else the result of findfs.
func findByTag(ctx context.Context, tag string) (string, error) {
	name, value, _ := strings.Cut(tag, "=")
	link := filepath.Join("/dev/disk/by-"+strings.ToLower(name), udevEscape(strings.Trim(value, `"`)))
	if _, err := os.Lstat(link); err == nil {
		return link, nil
	}
	exit, err := run(ctx, "findfs", tag)
	if err != nil {
		return "", err
	}
	path := string(bytes.TrimSpace(exit.Stdout))
	if exit.Code != 0 || path == "" {
		return "", fmt.Errorf("%s: %w", tag, errNoDevice)
	}
	return path, nil
}

// hasTag reports whether a device has the configured UUID or label. A snapshot has it too, and may have taken over udev's link.
func (c config) hasTag(ctx context.Context, path string) (bool, error) {
	tag, ok := c.tag()
	if !ok || deviceNumber(path) == "" {
		return false, nil
	}
	exit, err := run(ctx, "blkid", "--cache-file", os.DevNull, "--match-token", tag, path)
	if exit.Killed {
		return false, fmt.Errorf("cannot tell whether %s has %s: blkid did not finish in time", path, tag)
	}
	return err == nil && exit.Code == 0, err
}

// udevEscape writes a label as udev names its links (udev(7), string_escape).
func udevEscape(s string) string {
	var b strings.Builder
	for _, r := range []byte(s) {
		alphanumeric := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
		if alphanumeric || r >= 0x80 || strings.IndexByte("#+-.:=@_", r) >= 0 {
			b.WriteByte(r)
		} else {
			fmt.Fprintf(&b, `\x%02x`, r)
		}
	}
	return b.String()
}

// deviceNumber returns a block device's "major:minor"; "" if path is not one.
func deviceNumber(path string) string {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil || st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return ""
	}
	return fmt.Sprintf("%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev))
}

// loopOf returns the loop device a file is attached to, "" without one.
func loopOf(file string) string {
	if real, err := filepath.EvalSymlinks(file); err == nil {
		file = real // as the kernel names it
	}
	backing, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, b := range backing {
		if name, err := os.ReadFile(b); err == nil && string(bytes.TrimSpace(name)) == file {
			dev, _ := os.ReadFile(filepath.Join(filepath.Dir(b), "..", "dev"))
			return string(bytes.TrimSpace(dev))
		}
	}
	return ""
}

// sameExport compares HOST:/PATH as written with what the table of mounts says.
// Hosts have many names, so only the path counts.
func sameExport(a, b string) bool {
	path := func(s string) string {
		if i := strings.Index(s, ":/"); i >= 0 {
			s = s[i+1:]
		}
		return filepath.Clean("/" + strings.ReplaceAll(s, `\`, "/"))
	}
	return path(a) == path(b)
}

// environment is for mount's and fsck's helpers.
var environment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}

func run(ctx context.Context, name string, args ...string) (process.Exit, error) {
	for _, dir := range []string{"/usr/sbin", "/usr/bin", "/sbin", "/bin"} {
		path := filepath.Join(dir, name)
		if _, err := os.Stat(path); err == nil {
			return process.Run(ctx, process.Command{Path: path, Args: args, Env: environment})
		}
	}
	return process.Exit{}, fmt.Errorf("%s is not installed on this node", name)
}
