// Package mounts reads the mount table, and finds the processes that use a mount. It reads only /proc, and never
// accesses a mounted file system, which would hang if its server is dead.
package mounts

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Mount is one line of /proc/PID/mountinfo (proc(5)).
type Mount struct {
	ID     int
	Parent int    // the ID of the mount that this one is mounted on
	Dev    string // "major:minor" of the file system: one for all mounts of it
	Root   string // what of the file system is mounted here: "/", or a bind mount's directory
	Point  string
	Type   string
	Source string
	// Options are of this mount, Super of the file system: "ro", "rw"...
	Options, Super []string

	shared, master int // the peer groups to which it belongs, and from which it receives; 0 for none
}

// Table is the mounts of this process's namespace, covered ones too.
type Table []Mount

// Read returns the current mount table.
func Read() (Table, error) { return read("/proc/self/mountinfo") }

func read(file string) (Table, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read the mount table: %w", err)
	}
	return Parse(string(data))
}

// Parse reads the text of mountinfo.
func Parse(text string) (Table, error) {
	var t Table
	for line := range strings.Lines(text) {
		m, err := parseLine(strings.TrimSuffix(line, "\n"))
		if err != nil {
			return nil, fmt.Errorf("mount table: line %d: %w", len(t)+1, err)
		}
		t = append(t, m)
	}
	return t, nil
}

// parseLine reads: ID parent major:minor root point options [tags...] - type source super-options.
func parseLine(line string) (Mount, error) {
	f := strings.Split(line, " ")
	dash := slices.Index(f, "-")
	if dash < 6 || len(f) < dash+4 {
		return Mount{}, fmt.Errorf("%q is not a valid mountinfo line", line)
	}
	id, err := strconv.Atoi(f[0])
	if err != nil {
		return Mount{}, fmt.Errorf("%q is not a mount ID", f[0])
	}
	parent, err := strconv.Atoi(f[1])
	if err != nil {
		return Mount{}, fmt.Errorf("%q is not a mount ID", f[1])
	}
	return Mount{
		ID: id, Parent: parent, Dev: f[2], Root: Unescape(f[3]), Point: Unescape(f[4]), Options: strings.Split(f[5], ","),
		Type: f[dash+1], Source: Unescape(f[dash+2]), Super: strings.Split(f[dash+3], ","),
		shared: peerGroup(f[6:dash], "shared:"), master: peerGroup(f[6:dash], "master:"),
	}, nil
}

// Unescape decodes the octal escapes, such as \040, in the tables of the kernel and of nfs-utils.
func Unescape(s string) string {
	if !strings.Contains(s, `\`) {
		return s
	}
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+3 < len(s) {
			if n, err := strconv.ParseUint(s[i+1:i+4], 8, 8); err == nil {
				b.WriteByte(byte(n))
				i += 3
				continue
			}
		}
		b.WriteByte(s[i])
	}
	return b.String()
}

// Of returns all mounts of a file system, by Dev.
func (t Table) Of(dev string) (of []Mount) {
	for _, m := range t {
		if m.Dev == dev {
			of = append(of, m)
		}
	}
	return of
}

// ReadOnly reports whether the mount is marked read-only. After errors, ext4 is marked ro until Linux 6.12 and emergency_ro
// since 6.14. In between, and in backports such as Debian's 6.1, it is not marked, and only a write reveals it.
func (m Mount) ReadOnly() bool {
	return slices.Contains(m.Options, "ro") || slices.Contains(m.Super, "ro") || slices.Contains(m.Super, "emergency_ro")
}

// Under reports whether a path is dir or lies below it.
func Under(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}
