package standby

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/google/renameio/v2"

	"systole/crm/api/problem"
	"systole/crm/service/standby/usage"
	"systole/crm/view/lists"
)

// This file keeps what has worked before on disk, so that neither a reload nor a reboot makes an outage look like a site that never
// worked. Every node has a copy: the holder of a virtual IP (the node that has it) sends its history to the standbys.

// maxWorked bounds the requests that are remembered for one address. The oldest are forgotten.
const maxWorked = 512

// addressHistory is what the cluster has learned about one virtual IP.
type addressHistory struct {
	Address netip.Addr
	// Worked has the URLs of the requests that have worked on some node, and the entries of [visit.nameMatchedEntry].
	Worked []string
	// Sites has, by node, the sites that its server's configuration had when it last held the address.
	Sites map[string][]usage.Site
	// Routed is true if a node has had a default route for the address.
	Routed bool
	// Closed has the finding about each standby whose firewall would turn the clients away.
	Closed map[string]string
	// UnservedSince is when clients were first found unserved, on whichever node; zero once they are served.
	UnservedSince time.Time `json:",omitzero"`
	// Moves are when the address was last sent away because its pages failed.
	Moves []time.Time
}

func (h *addressHistory) addWorked(urls ...string) {
	h.Worked = append(h.Worked, lists.Filter(urls, func(url string) bool { return !slices.Contains(h.Worked, url) })...)
	h.Worked = h.Worked[max(0, len(h.Worked)-maxWorked):]
}

// noteResult records whether the clients are served now.
func (h *addressHistory) noteResult(isServed bool) {
	switch {
	case isServed:
		h.UnservedSince = time.Time{}
	case h.unservedFor() == 0:
		h.UnservedSince = time.Now()
	}
}

// unservedFor returns how long the current outage has lasted. It ignores an old one, which may have ended with a stop on purpose.
func (h addressHistory) unservedFor() time.Duration {
	if lasted := time.Since(h.UnservedSince); lasted > 0 && lasted < calmPeriod {
		return lasted
	}
	return 0
}

// setSites records the sites that the holder's configuration has now. A site that has left that configuration is
// retired, so it is forgotten for all nodes. One that only another node has had is kept: the clients still ask for it
// after a failover.
func (h *addressHistory) setSites(holder string, now []usage.Site) {
	has := func(sites []usage.Site, wanted usage.Site) bool {
		return slices.ContainsFunc(sites, func(s usage.Site) bool { return reflect.DeepEqual(s, wanted) })
	}
	isRetired := func(s usage.Site) bool { return !has(now, s) && has(h.Sites[holder], s) }
	all := map[string][]usage.Site{}
	for node, sites := range h.Sites {
		all[node] = lists.Filter(sites, func(s usage.Site) bool { return !isRetired(s) })
	}
	all[holder] = now
	h.Sites = all // a new map, because copies of the history share the old one
}

// allSites returns the sites of all nodes.
func (h addressHistory) allSites() (all []usage.Site) {
	for _, node := range slices.Sorted(maps.Keys(h.Sites)) {
		all = append(all, h.Sites[node]...)
	}
	return all
}

func (h *addressHistory) setClosed(node, finding string) {
	switch {
	case finding == "":
		delete(h.Closed, node)
	case h.Closed == nil:
		h.Closed = map[string]string{node: finding}
	default:
		h.Closed[node] = finding
	}
}

func (h addressHistory) clone() addressHistory {
	h.Worked, h.Closed, h.Moves = slices.Clone(h.Worked), maps.Clone(h.Closed), slices.Clone(h.Moves)
	return h
}

// history is the contents of the file. Later releases must be able to read it.
type history struct {
	Addresses map[string]addressHistory // by resource
	// Switched has a node attribute, by name, for each fence device with which this node has fenced a machine.
	Switched map[string]string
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
	next := history{Addresses: maps.Clone(f.saved.Addresses), Switched: maps.Clone(f.saved.Switched), LastRun: f.saved.LastRun}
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
func (f *historyFile) updateAddress(resource string, address netip.Addr, change func(*addressHistory)) addressHistory {
	return f.update(func(all *history) {
		one := all.Addresses[resource].clone()
		if one.Address != address {
			one = addressHistory{Address: address}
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
	loaded := history{Addresses: map[string]addressHistory{}, Switched: map[string]string{}, LastRun: h.LastRun}
	maps.Copy(loaded.Addresses, h.Addresses)
	maps.Copy(loaded.Switched, h.Switched)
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
