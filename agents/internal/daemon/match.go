package daemon

import (
	"os"
	"path/filepath"
	"strings"
)

// Match says how certain it is that a process belongs to a server, in ascending order.
type Match int

const (
	// Foreign means that the process uses another configuration file.
	Foreign Match = iota
	// Unknown means that its command line names no usable file. It belongs to the server only if the pid file names it.
	Unknown
	// SameFile means the same file but other options, so it may be another server. Here too, the pid file decides.
	SameFile
	// Exact means that the process has the command line with which the agent starts the server.
	Exact
)

// MatchFile checks whether shown begins with one of the server's configuration files. shown is the tail of a command line, such
// as "/etc/a b.conf -k start", so each blank is tried as the end of the name. A relative name gives [Unknown].
func MatchFile(shown string, files ...string) Match {
	if !filepath.IsAbs(shown) {
		return Unknown
	}
	for _, file := range files {
		if !filepath.IsAbs(file) {
			return Unknown
		}
		for end := range len(shown) + 1 {
			if (end == len(shown) || shown[end] == ' ') && samePath(shown[:end], file) {
				return SameFile
			}
		}
		if strings.HasPrefix(file, shown) && !exists(shown) {
			return Unknown // the process title was truncated in the middle of the file name
		}
	}
	return Foreign
}

// Option is what follows a short option in a command line, up to the end of the line.
func Option(command, name string) (rest string, given bool) {
	i := strings.LastIndex(command, " "+name+" ")
	if i < 0 {
		i = strings.LastIndex(command, " "+name+"/")
	}
	if i < 0 {
		return "", false
	}
	return strings.TrimSpace(command[i+1+len(name):]), true
}

func samePath(a, b string) bool {
	if filepath.Clean(a) == filepath.Clean(b) {
		return true
	}
	x, err := os.Stat(a)
	y, err2 := os.Stat(b)
	return err == nil && err2 == nil && os.SameFile(x, y)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
