package store

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"systole/crm/config/cib"
)

// ReadCIB returns the CIB of a closed store after its whole log, committed or not. It writes nothing, so it works on
// a disk that is full or read-only. With an error, it returns the CIB as far as it could be read.
func ReadCIB(dir string) (*cib.CIB, error) {
	var failure error
	m := newMachine(func(err error) { failure = err })
	snapshots, _ := filepath.Glob(filepath.Join(dir, snapshotDir, "*", "state.bin"))
	for _, path := range snapshots {
		if s, err := readSnapshotFile(path); err == nil && s.index > m.index {
			m.cib, m.index = s.cib, s.index
		}
	}
	path := filepath.Join(dir, logFile)
	if err := replay(path, m); err != nil || failure != nil {
		return m.cib, fmt.Errorf("cannot read %s after entry %d: %w", path, m.index, cmp.Or(err, failure))
	}
	return m.cib, nil
}

// replay applies the entries that follow the machine's state.
func replay(path string, m *machine) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil { // bbolt has found a damaged page
			err = fmt.Errorf("%v", p)
		}
	}()
	options := bbolt.Options{ReadOnly: true, Timeout: lockWait}
	db, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &options})
	if err != nil {
		return err
	}
	defer db.Close()
	log := boltStore{db}
	last, err := log.LastIndex()
	for err == nil && !m.failed && m.index < last {
		var l raft.Log
		if err = log.GetLog(m.index+1, &l); err == nil {
			m.Apply(&l)
		}
	}
	return err
}

func readSnapshotFile(path string) (state, error) {
	f, err := os.Open(path)
	if err != nil {
		return state{}, err
	}
	defer f.Close()
	return readSnapshot(f)
}
