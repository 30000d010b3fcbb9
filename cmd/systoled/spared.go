package main

import (
	"encoding/json"
	"errors"
	"os"

	"systole/crm/consensus/lease"
)

// This file stores which resources are "spared": allowed to keep running after the lease has expired, and for how long. The
// record has its own file beside the lease file, whose size is fixed.

// sparedRecord is the content of that file. It is valid only for the lease of its Incarnation.
type sparedRecord struct {
	Incarnation uint64
	Spared      lease.Spared
	RideOut     lease.RideOutSpec `json:"Reprieve"`
	Deferrable  lease.Primitives
}

func (f *leaseFile) sparedPath() string { return f.path + "-spared" }

// loadSpared returns the record, or the zero value, which spares nothing, if the file is missing, damaged or stale.
func (f *leaseFile) loadSpared(incarnation uint64) sparedRecord {
	data, err := os.ReadFile(f.sparedPath())
	if err != nil {
		return sparedRecord{}
	}
	var r sparedRecord
	if json.Unmarshal(data, &r) != nil || r.Incarnation != incarnation {
		return sparedRecord{}
	}
	return r
}

// saveSpared writes the record if it has changed. After a failure the old one is removed, because it may spare too much.
func (f *leaseFile) saveSpared(r sparedRecord) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r == f.spared {
		return nil
	}
	data, _ := json.Marshal(r) // it has only numbers and text
	next := f.sparedPath() + ".new"
	err := os.WriteFile(next, data, 0o600)
	if err == nil {
		err = os.Rename(next, f.sparedPath())
	}
	if err != nil {
		f.spared = sparedRecord{}
		return errors.Join(err, os.Remove(f.sparedPath()))
	}
	f.spared = r
	return nil
}
