package usage

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/process"
	"systole/crm/readiness"
	"systole/crm/service/standby/samefiles"
	"systole/crm/view/lists"
)

// This file reads configuration files wherever they are stored. The daemon must not open one in a file system that the cluster
// mounts, because an unmount kills those who hold it. A child process reads them, and only where the server runs.

const (
	// childTimeout bounds a read from shared storage.
	childTimeout = 5 * time.Second
	// maxOutput bounds what is taken from a child process.
	maxOutput = 64 << 20
)

var plainEnvironment = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"}

// file is a text file. Its path is the one by which it was found, which may be a link.
type file struct{ path, text string }

func hasWildcard(path string) bool { return strings.ContainsAny(path, "*?[") }

// read returns the text files that a shell pattern matches, and those directly in a directory that it matches.
func (s Server) read(ctx context.Context, pattern string) (files []file) {
	dir := filepath.Dir(pattern)
	if s.Shared(dir) || hasWildcard(dir) && s.MountPoints != nil && s.Runs { // the wildcard may lead into a mount
		return s.readInChild(ctx, []string{pattern})
	}
	var shared []string
	for _, path := range s.expand(pattern) {
		if s.Shared(path) {
			shared = append(shared, path)
		} else if text := samefiles.ReadText(samefiles.Resolve(path)); text != nil {
			files = append(files, file{path, string(text)})
		}
	}
	return append(files, s.readInChild(ctx, shared)...)
}

// expand returns the matches of a pattern, with the entries of a local directory in its place.
func (s Server) expand(pattern string) (paths []string) {
	matches, _ := filepath.Glob(pattern) // a malformed pattern matches nothing
	for _, path := range matches {
		if isHidden := hasWildcard(filepath.Base(pattern)) && filepath.Base(path)[0] == '.'; isHidden {
			continue
		}
		paths = append(paths, path)
		if !s.Shared(path) {
			entries, _ := filepath.Glob(path + "/*")
			paths = append(paths, entries...)
		}
	}
	return paths
}

// readInChild returns the small text files that some patterns match, and those below them. It returns nothing if the server does
// not run here: what lies under an empty mount point is an old copy.
func (s Server) readInChild(ctx context.Context, patterns []string) []file {
	if len(patterns) == 0 || !s.Runs {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, childTimeout)
	defer cancel()
	// Without IFS, the shell expands the wildcards of an unquoted argument, and does not split it.
	const script = `IFS=; exec find -L $@ -maxdepth 4 -type f -size -1025k -exec grep -IHZ "" {} +`
	args := append([]string{"-c", script, "sh"}, lists.Filter(patterns, filepath.IsAbs)...)
	output, _ := outputOf(ctx, process.Command{Path: "/bin/sh", Args: args, Env: plainEnvironment}) // some may be absent
	return splitGrepOutput(output)
}

// splitGrepOutput joins lines of the form PATH NUL LINE to files.
func splitGrepOutput(output string) (files []file) {
	texts := map[string]*strings.Builder{}
	for line := range strings.Lines(output) {
		if path, text, ok := strings.Cut(line, "\x00"); ok {
			if texts[path] == nil {
				texts[path], files = &strings.Builder{}, append(files, file{path: path})
			}
			texts[path].WriteString(text)
		}
	}
	for i, f := range files {
		files[i].text = texts[f.path].String()
	}
	return files
}

// outputOf runs a command, and returns its standard output, which may be large, and whether it has succeeded.
// The output may have secrets, and so may the program's complaints, which are dropped.
func outputOf(ctx context.Context, c process.Command) (_ string, ok bool) {
	fd, err := unix.MemfdCreate("output", unix.MFD_CLOEXEC)
	if err != nil {
		return "", false
	}
	c.Output = os.NewFile(uintptr(fd), "output")
	defer c.Output.Close()
	exit, runErr := process.Run(ctx, c)
	output, err := io.ReadAll(io.NewSectionReader(c.Output, 0, maxOutput))
	return string(output), runErr == nil && err == nil && exit.Code == 0
}

// movedConfiguration returns the part of the server's configuration that is on shared storage.
func (s Server) movedConfiguration(ctx context.Context) []file {
	patterns := lists.Filter(s.Config, s.Shared)
	for _, dir := range s.MountPoints {
		if readiness.Covers(s.Config, dir) && !readiness.Covers(patterns, dir) {
			patterns = append(patterns, dir)
		}
	}
	return slices.DeleteFunc(s.readInChild(ctx, patterns), func(f file) bool {
		return samefiles.HasUnusedName(f.path) || readiness.Covers(s.Except, f.path)
	})
}
