package store

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime/debug"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// This file opens raft.db, and refuses a file whose pages are damaged.

// The buckets of raft-boltdb.
var logBucket, stableBucket = []byte("logs"), []byte("conf")

// openBolt opens or creates the log. Before that it reads every page that is in use, because bbolt would crash the
// whole process if it found a damaged page later.
func openBolt(path string) (_ boltStore, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = corrupt(path, fmt.Errorf("%v", p))
		}
	}()
	isNew := isEmpty(path)
	if !isNew {
		if err := verify(path); err != nil {
			return boltStore{}, explainFileError(path, err)
		}
	}
	// The free list is rebuilt at the start: one page less to write for each commit.
	options := bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: lockWait}
	db, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &options})
	if err != nil {
		err = explainFileError(path, err)
		if isNew && errors.Is(err, ErrFull) {
			os.Remove(path) // the next start would take half a file for damage
		}
		return boltStore{}, err
	}
	return boltStore{db}, nil
}

// verify reads everything in the file, and returns an error if a page is damaged.
func verify(path string) error {
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: lockWait})
	if err != nil {
		return err
	}
	defer db.Close()
	return db.View(func(tx *bbolt.Tx) error {
		if name, _ := tx.Cursor().First(); name == nil {
			return nil // the first start was cut short
		}
		log, stable := tx.Bucket(logBucket), tx.Bucket(stableBucket)
		if log == nil || stable == nil {
			return errors.New("a bucket is missing")
		}
		return cmp.Or(verifyPages(log), verifyPages(stable))
	})
}

// verifyPages checks that a search finds each key, and that the bucket fits into the file.
func verifyPages(b *bbolt.Bucket) error {
	if s := b.Stats(); int64(s.BranchAlloc+s.LeafAlloc) > b.Tx().Size() {
		return errors.New("a page is too long")
	}
	return b.ForEach(func(key, stored []byte) error {
		if found := b.Get(key); checksum(key, found) != checksum(key, stored) { // computing the checksums reads every page of the value
			return errors.New("the keys are out of order")
		}
		return nil
	})
}
