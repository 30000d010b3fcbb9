package samefiles

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"unicode/utf8"

	"systole/crm/readiness"
)

// This file lists the document roots of web servers, so that the pages of two nodes can be compared. They can be of
// any size, so a limit ends the listing instead of failing it, and a file is read only when it has changed.

// The limits of one listing. A directory is listed whole or not at all, so that no file seems to be missing.
const (
	maxDocuments     = 10_000
	maxDocumentBytes = 256 << 20
)

// version identifies the contents of a file. The time of its last change cannot be set back.
type version struct {
	path    string
	inode   uint64
	changed syscall.Timespec
}

// documentCache has the entries of the files in the last listing.
type documentCache struct {
	atomic.Pointer[map[version]Entry]
}

// documentLister is one listing of document roots.
type documentLister struct {
	*tree
	found          Listing
	known, current map[version]Entry // the files of the last listing, and of this one
	// entriesLeft and bytesLeft count down from the limits.
	entriesLeft int
	bytesLeft   int64
}

// addDocuments adds some directories to a listing, level by level. It marks those beyond the limits as Unlisted.
func (t *tree) addDocuments(ctx context.Context, found Listing, roots []string, cache *documentCache) error {
	l := documentLister{tree: t, found: found, current: map[version]Entry{}, entriesLeft: maxDocuments, bytesLeft: maxDocumentBytes}
	if last := cache.Load(); last != nil {
		l.known = *last
	}
	for queue := slices.Clone(roots); len(queue) > 0 && ctx.Err() == nil; queue = queue[1:] {
		path := queue[0]
		if l.skips(path) {
			continue
		}
		e, err := l.entry(path)
		if err != nil {
			return err
		}
		if e.Kind == Directory {
			children, fit := l.children(path)
			queue, e.Unlisted = append(queue, children...), !fit
		}
		if e.Kind != Absent {
			found[path] = e
		}
	}
	if len(l.current) > 0 {
		cache.Store(&l.current)
	}
	return ctx.Err()
}

func (l *documentLister) skips(path string) bool {
	comesAndGoes := isBackup(path) || filepath.Base(path) == ".well-known" // where an ACME client puts its proofs
	mayDiffer := comesAndGoes || readiness.Covers(l.excepted, path) || l.excludes(path)
	isListed := l.found[path].Kind != Absent
	return mayDiffer || isListed || !utf8.ValidString(path)
}

// children returns the paths in a directory, and charges them to the limits; false if they do not fit.
func (l *documentLister) children(dir string) (paths []string, fit bool) {
	f, err := os.OpenFile(l.root+dir, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, false
	}
	defer f.Close()
	infos, err := f.Readdir(l.entriesLeft + 1) // one more than fits, to notice that there are too many
	var bytes int64
	for _, info := range infos {
		paths = append(paths, filepath.Join(dir, info.Name()))
		if info.Mode().IsRegular() && !isLarge(info) {
			bytes += info.Size()
		}
	}
	isUnreadable := err != nil && err != io.EOF // io.EOF means that the directory is empty
	if isUnreadable || len(infos) > l.entriesLeft || bytes > l.bytesLeft {
		return nil, false
	}
	l.entriesLeft, l.bytesLeft = l.entriesLeft-len(infos), l.bytesLeft-bytes
	slices.Sort(paths) // so that all nodes reach the limits at the same place
	return paths, true
}

func isLarge(info fs.FileInfo) bool { return info.Mode().IsRegular() && info.Size() > maxFileBytes }

// entry describes a path. A large file is known by its size alone.
func (l *documentLister) entry(path string) (Entry, error) {
	info, err := os.Lstat(l.root + path)
	if err != nil {
		return Entry{}, nil // it has just been removed
	}
	if isLarge(info) {
		return Entry{State: State{Kind: File, Checksum: fmt.Sprint(info.Size(), " bytes")}, Modified: info.ModTime()}, nil
	}
	stat := info.Sys().(*syscall.Stat_t)
	v := version{path, stat.Ino, stat.Ctim}
	e, isKnown := l.known[v]
	if !isKnown {
		f, err := l.read(path)
		if err != nil {
			return Entry{}, err
		}
		e = f.Entry
	}
	l.current[v] = e
	return e, nil
}

// hides reports whether a path is below a directory whose contents are not listed.
func (l Listing) hides(path string) bool {
	for dir := filepath.Dir(path); dir != "/"; dir = filepath.Dir(dir) {
		if l[dir].Unlisted {
			return true
		}
	}
	return false
}
