package daemon

import (
	"os"
	"path/filepath"
	"strings"
)

// Match is how far a process is known to belong to a server, from the least to the most.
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

// MatchFile compares the file at the beginning of a part of a command line with the configuration files that a server may have.
// The part does not show where a name with blanks ends, nor the directory of a relative one.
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
