package standby

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"reflect"
	"sync"
	"time"

	"github.com/google/renameio/v2"

	"systole/crm/api/problem"
	"systole/crm/readiness/pages"
)

// This file keeps on disk what the checks have learned, so that it outlasts a reload and a reboot.

// history is the contents of the file. Later releases must be able to read it.
type history struct {
	Addresses map[string]pages.History // by resource
	// Switched has a node attribute, by name, for each fence device with which this node has fenced a machine.
	Switched map[string]string
	// Lags has, by resource, the difference for which this node has had a release ban. It does not ban itself for that again.
	Lags map[string]string `json:",omitempty"`
	// LastRun has the problems that were open when the daemon ended.
	LastRun lastRun `json:",omitzero"`
}

// lastRun carries problems over a reload. The cluster's history does so too, but learns of a problem only after some seconds.
type lastRun struct {
	Ended    time.Time
	Problems []problem.Problem
}

// openProblems returns the problems, unless more time has passed than a reload and the first round of checks take.
func (r lastRun) openProblems() []problem.Problem {
	if time.Since(r.Ended).Abs() > time.Minute {
		return nil
	}
	return r.Problems
}

// historyFile is safe for concurrent use. Without a path, it keeps the history only in memory.
type historyFile struct {
	path string
	warn func(error)

	mu    sync.Mutex // guards the following
	saved *history   // nil until the file has been read
}

// update calls change with a copy of the history, and saves and returns the result. The caller must not change that.
func (f *historyFile) update(change func(*history)) history {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.saved == nil {
		f.saved = f.load()
	}
	next := history{Addresses: maps.Clone(f.saved.Addresses), Switched: maps.Clone(f.saved.Switched),
		Lags: maps.Clone(f.saved.Lags), LastRun: f.saved.LastRun}
	change(&next)
	if !reflect.DeepEqual(next, *f.saved) {
		f.saved = &next
		if err := f.save(); err != nil {
			f.warn(err)
		}
	}
	return next
}

// updateAddress is update for one virtual IP. Its history begins again if the resource has got another address.
func (f *historyFile) updateAddress(resource string, address netip.Addr, change func(*pages.History)) pages.History {
	return f.update(func(all *history) {
		one := all.Addresses[resource].Clone()
		if one.Address != address {
			one = pages.History{Address: address}
		}
		change(&one)
		all.Addresses[resource] = one
	}).Addresses[resource]
}

func (f *historyFile) load() *history {
	var h history
	text, err := os.ReadFile(f.path)
	if err == nil {
		err = json.Unmarshal(text, &h)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.warn(err)
	}
	loaded := history{
		Addresses: map[string]pages.History{}, Switched: map[string]string{}, Lags: map[string]string{}, LastRun: h.LastRun,
	}
	maps.Copy(loaded.Addresses, h.Addresses)
	maps.Copy(loaded.Switched, h.Switched)
	maps.Copy(loaded.Lags, h.Lags)
	return &loaded
}

func (f *historyFile) save() error {
	if f.path == "" {
		return nil
	}
	text, err := json.Marshal(f.saved)
	if err != nil {
		return err
	}
	return renameio.WriteFile(f.path, text, 0o600)
}
