package datasearch

import (
	"cmp"
	"io/fs"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"systole/crm/readiness"
	"systole/crm/readiness/leftbehind"
)

// This file walks the local file systems, the likeliest directories first.

const (
	// A walk ends at the first of these limits.
	maxEntries  = 100_000
	walkTimeout = 3 * time.Second
	// In one directory, at most maxNames entries are read, and at most maxFiles files are judged.
	maxNames, maxFiles = 10_000, 1000
	// ranks is the number of priority levels. A directory of rank n+1 is half as likely to have data as one of rank n.
	ranks = 48
)

// programTrees belong to the package manager. In them, only paths that a unit names and root does not own are searched.
var programTrees = []string{"/usr", "/bin", "/sbin", "/lib", "/lib64"}

// walker is the state of one walk, which always reads next a directory of the lowest rank.
type walker struct {
	*machine
	targets     []*target
	writers     []leftbehind.Writer
	queues      [ranks][]string // directories to read, by rank
	queued      map[string]bool
	entriesLeft int // entries that may still be read
	// incomplete is true if a directory that may have new data was too large to read in full.
	incomplete bool
}

// walk judges the files of the local file systems. It returns false if a limit has made it skip some.
func (m *machine) walk(targets []*target, limit int) (complete bool) {
	w := walker{machine: m, targets: targets, queued: map[string]bool{}, entriesLeft: limit}
	for _, svc := range targets {
		w.writers = append(w.writers, svc.writers...)
	}
	if w.writers == nil {
		return true
	}
	for _, name := range w.startPaths() {
		w.addStartPath(name)
	}
	for end := time.Now().Add(walkTimeout); w.entriesLeft > 0 && time.Now().Before(end); {
		rank := slices.IndexFunc(w.queues[:], func(queue []string) bool { return len(queue) > 0 })
		if rank < 0 {
			return !w.incomplete
		}
		dir := w.queues[rank][0]
		w.queues[rank] = w.queues[rank][1:]
		w.read(dir, rank)
	}
	return false
}

// startPaths returns the paths at which the walk begins: the units' own places, and then the usual ones.
func (w *walker) startPaths() (paths []string) {
	for _, u := range w.writers {
		paths = slices.Concat(paths, u.StateDirs, u.NamedPaths)
		for _, id := range u.RunsAs {
			paths = append(paths, cmp.Or(w.accounts.of(id).Home, "/"))
		}
	}
	return slices.Concat(paths, stateParents, installParents, []string{"/home", "/"})
}

func (w *walker) addStartPath(name string) {
	if !w.isLocal(name) {
		return
	}
	f, exists := w.stat(name)
	isPackaged := readiness.Within(name, programTrees...) && !readiness.Within(name, "/usr/local")
	switch {
	case !exists, isPackaged && f.Owner == leftbehind.Root:
	case f.Mode.IsDir():
		w.enqueue(name, 0)
	default:
		w.judgeFile(name)
	}
}

func (w *walker) enqueue(dir string, rank int) {
	if !w.queued[dir] && leftbehind.MayHoldData(dir) && !slices.Contains(programTrees, dir) {
		rank = min(rank, ranks-1)
		w.queued[dir] = true
		w.queues[rank] = append(w.queues[rank], dir)
	}
}

// read judges the files of a directory and queues its subdirectories. The more subdirectories there are, the higher their rank,
// so that one huge tree does not delay the rest of the walk.
func (w *walker) read(dir string, rank int) {
	if !slices.ContainsFunc(w.targets, func(svc *target) bool { return svc.isUnreported(dir) }) {
		return
	}
	entries := w.list(dir, maxNames)
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == "CACHEDIR.TAG" }) {
		return
	}
	rand.Shuffle(len(entries), func(i, j int) { entries[i], entries[j] = entries[j], entries[i] }) // so later searches see other parts
	subdirs := subdirectories(entries)
	childRank := rank + int(math.Ceil(math.Log2(float64(len(subdirs)+1))))
	parent, _ := w.stat(dir)
	files := 0
	for _, e := range entries {
		name := filepath.Join(dir, e.Name())
		switch {
		case e.IsDir() && w.isLocal(name):
			w.enqueue(name, w.rankOf(name, parent, childRank))
		case e.Type().IsRegular():
			files++
			if files <= maxFiles {
				w.judgeFile(name)
			}
		}
	}
	w.entriesLeft -= 1 + len(subdirs) + min(files, maxFiles)
	hasNewFiles := slices.ContainsFunc(w.writers, func(u leftbehind.Writer) bool { return u.AfterStart(parent.Modified) })
	w.incomplete = w.incomplete || files > maxFiles && hasNewFiles || len(entries) == maxNames
}

// rankOf returns a subdirectory's rank. It is read earlier if, unlike its parent, it is the unit's or is writable by others.
func (w *walker) rankOf(name string, parent leftbehind.File, usual int) int {
	dir, _ := w.stat(name)
	isOurs := slices.ContainsFunc(w.writers, func(u leftbehind.Writer) bool { return u.Uses(dir.Owner) })
	const sharedWrite = 0o022
	if isOurs && dir.Owner != parent.Owner || dir.Mode&^parent.Mode&sharedWrite != 0 {
		return usual / 4
	}
	return usual
}

func (w *walker) judgeFile(name string) {
	if f, ok := w.localFile(name); ok {
		for _, svc := range w.targets {
			if !w.isAlias(svc, f) {
				w.judge(svc, f)
			}
		}
	}
}
