package usage

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"systole/crm/readiness"
)

// This file identifies the modules of a script. An interpreter keeps none open, so all code in the script's directory counts.

const (
	// maxModuleFiles bounds the search in one directory.
	maxModuleFiles = 10000
	// notCompared is the checksum of a directory with more files than that.
	notCompared = "?"
)

// loadsModules reports whether a path names a local script, other than a shell's.
func loadsModules(path string) bool {
	extension := filepath.Ext(path)
	return extension != ".sh" && slices.Contains(codeExtensions, extension) && !isPackagePath(path)
}

// belongsToOneProgram reports whether a directory is like /opt/shop, and unlike /opt or a home.
func belongsToOneProgram(dir string) bool {
	return strings.Count(dir, "/") > 1 && filepath.Dir(dir) != "/home" && !isPackagePath(dir) &&
		!readiness.Within(dir, "/etc", "/usr/local/bin", "/usr/local/sbin")
}

// identifyModules sets the Checksum and NewestModule of a directory. They are wrong if ctx has ended.
func (s Server) identifyModules(ctx context.Context, dir *Program) {
	sum, files := sha256.New(), 0
	_ = filepath.WalkDir(dir.Target, func(path string, entry fs.DirEntry, err error) error {
		switch files++; {
		case files > maxModuleFiles, ctx.Err() != nil:
			return fs.SkipAll
		case err != nil: // the server cannot load what root cannot read
		case entry.IsDir() && (entry.Name() == ".git" || !s.isPrerequisite(path)):
			return fs.SkipDir
		case entry.Type().IsRegular() && loadsModules(path) && s.isPrerequisite(path):
			fmt.Fprintln(sum, strings.TrimPrefix(path, dir.Target), s.Cache.checksum(path))
			if changed := changeTime(path); changed.After(dir.NewestModule) {
				dir.NewestModule = changed
			}
		}
		return nil
	})
	if dir.Checksum = fmt.Sprintf("%x", sum.Sum(nil)); files > maxModuleFiles {
		dir.Checksum = notCompared
	}
}

// compareModules takes only what has changed since the active server's start for a new release. An older difference may be a
// machine's own settings, or code that the server has generated.
func (c *comparison) compareModules(own, theirs Program) {
	clause := "the code in " + own.Path + " is not the same"
	relation := readiness.UnknownRelease
	switch {
	case own.Checksum == notCompared || theirs.Checksum == notCompared:
		c.note(relation, "the code in "+own.Path+" is too much to compare")
		return
	case own.Checksum == theirs.Checksum:
		return
	case own.NewestModule.After(theirs.NewestModule) && own.NewestModule.After(theirs.Started):
		relation, c.scripts = readiness.ChangedRelease, append(c.scripts, clause)
	}
	c.differs = true
	c.note(relation, fmt.Sprintf("%s on %s as on %s", clause, c.Node, c.other))
}
