package daemon

import (
	"os"
	"path/filepath"
	"strings"
)

// Match says how certain it is that a process belongs to a server, in ascending order.
type Match int

const (
	// Foreign has another configuration file.
	Foreign Match = iota
	// Unknown does not show its configuration file. The pid file decides.
	Unknown
	// SameFile has the server's configuration file, but other options, which may make another server of it. The pid file decides.
	SameFile
	// Exact was started as the agent starts the server.
	Exact
)

// MatchFile compares a server's possible configuration files with shown, the rest of a command line from the file name
// on. It tries each blank as the end of the name. A relative name gives [Unknown].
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
			return Unknown // a title that was cut off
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
