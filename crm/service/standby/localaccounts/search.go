package localaccounts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"systole/agents/support/process"
)

// This file runs the searches for the owners of files, and keeps their results.

// ErrUnfinished means that a search is still running. It goes on, so a later call may get its result.
var ErrUnfinished = errors.New("the search for the owners of the files has not finished")

const (
	// A result is used for validPerFile for each file, which keeps the repetition below 1% of a processor.
	validPerFile = 5 * time.Millisecond
	// A directory with fewer than fewFiles is searched each time.
	fewFiles = 10_000
	// searchTimeout ends a search that hangs in its file system.
	searchTimeout = time.Hour
)

// Searcher finds the owners of files. The zero value is ready, and it is safe for concurrent use.
type Searcher struct {
	// InProcess walks in this process, for tests whose program cannot be a child.
	InProcess bool

	mu             sync.Mutex
	running, ended map[walk]*search // ended has the last complete one
}

// search is one walk. The fields after done are set before that is closed.
type search struct {
	began    time.Time
	accounts string // identifies the users and groups that existed then
	cancel   context.CancelFunc
	done     chan struct{}
	found    owners
	err      error
}

// find returns the complete result of a walk, waiting until ctx is done. With since, the walk has begun after that time.
func (s *Searcher) find(ctx context.Context, w walk, accounts string, since time.Time) (owners, error) {
	for {
		last, current := s.lastOrStart(w, accounts, since)
		if current == nil {
			return last.found, nil
		}
		select {
		case <-current.done:
			if current.accounts == accounts && !current.began.Before(since) {
				return current.found, current.err
			}
		case <-ctx.Done():
			if last != nil {
				return last.found, nil
			}
			return owners{}, fmt.Errorf("%w in %s", ErrUnfinished, w.Dir)
		}
	}
}

// lastOrStart returns the last search that may stand in, or nil, and the running one, unless the last is recent enough.
func (s *Searcher) lastOrStart(w walk, accounts string, since time.Time) (last, current *search) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running == nil {
		s.running, s.ended = map[walk]*search{}, map[walk]*search{}
	}
	if e := s.ended[w]; e != nil && e.accounts == accounts && !e.began.Before(since) {
		last = e
		if e.found.Files >= fewFiles && time.Since(e.began) < time.Duration(e.found.Files)*validPerFile {
			return last, nil
		}
	}
	if s.running[w] == nil {
		ctx, cancel := context.WithTimeout(context.Background(), searchTimeout)
		s.running[w] = &search{began: time.Now(), accounts: accounts, cancel: cancel, done: make(chan struct{})}
		go s.run(ctx, w, s.running[w])
	}
	return last, s.running[w]
}

func (s *Searcher) run(ctx context.Context, w walk, current *search) {
	defer close(current.done)
	defer current.cancel()
	if s.InProcess {
		current.found, current.err = w.run()
	} else {
		current.found, current.err = w.runInChild(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, w)
	if ctx.Err() != nil {
		current.err = fmt.Errorf("%w in %s, because it was interrupted", ErrUnfinished, w.Dir)
	} else if current.err == nil {
		s.ended[w] = current
	}
}

// Forget ends all searches, and drops their results. Call it whenever a file system is mounted or unmounted.
func (s *Searcher) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.ended)
	for _, current := range s.running {
		current.cancel()
	}
}

// ChildName is the value of SYSTOLE_CHILD for which the daemon's program must call [RunChild].
const ChildName = "owners"

func (w walk) runInChild(ctx context.Context) (found owners, _ error) {
	exit, err := process.Run(ctx, process.Child(ChildName, w))
	if err == nil && exit.Code != 0 {
		err = errors.New(exit.Complaint())
	}
	if err != nil {
		return found, fmt.Errorf("search for the owners of the files in %s: %w", w.Dir, err)
	}
	return found, json.Unmarshal(exit.Stdout, &found)
}

// RunChild is the child process. It returns the exit status.
func RunChild() int {
	var w walk
	var found owners
	err := json.NewDecoder(os.Stdin).Decode(&w)
	if err == nil {
		found, err = w.run()
	}
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(found)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}
