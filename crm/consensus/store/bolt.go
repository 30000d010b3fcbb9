package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"runtime/debug"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// This file reads and writes raft.db. The format is that of hashicorp/raft-boltdb, which releases up to 1.3.0 use,
// with a checksum after each entry and each number.

var (
	logBucket    = []byte("logs") // entries in MessagePack, by index
	stableBucket = []byte("conf")

	entryCodec = newEntryCodec()
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errDamaged = errors.New("it has changed since it was written")
)

const (
	// checksumTag comes between a value and its CRC.
	checksumTag  = "CRC1"
	checksumSize = len(checksumTag) + crc32.Size
)

func newEntryCodec() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.TimeNotBuiltin = true
	return h
}

func appendChecksum(key, value []byte) []byte {
	return binary.BigEndian.AppendUint32(append(value, checksumTag...), checksum(key, value))
}

func checksum(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}

// cutChecksum returns a stored value without its checksum, if it has one. The caller must refuse bytes that are left
// over, because the tag may be what is damaged.
func cutChecksum(key, stored []byte) (value []byte, err error) {
	end := len(stored) - checksumSize
	if end < 0 || !bytes.HasPrefix(stored[end:], []byte(checksumTag)) {
		return stored, nil
	}
	if binary.BigEndian.Uint32(stored[end+len(checksumTag):]) != checksum(key, stored[:end]) {
		return nil, errDamaged
	}
	return stored[:end], nil
}

func encodeNumber(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func decodeEntry(key, stored []byte, l *raft.Log) error {
	value, err := cutChecksum(key, stored)
	rest := bytes.NewReader(value)
	if err == nil {
		err = codec.NewDecoder(rest, entryCodec).Decode(l)
	}
	if err != nil || rest.Len() > 0 || !bytes.Equal(key, encodeNumber(l.Index)) {
		return fmt.Errorf("log entry %d: %w", binary.BigEndian.Uint64(key), errDamaged)
	}
	return nil
}

// boltStore is a [raft.LogStore] and a [raft.StableStore].
type boltStore struct{ *bbolt.DB }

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
			return boltStore{}, explain(path, err)
		}
	}
	// The free list is rebuilt at the start: one page less to write for each commit.
	options := bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: lockWait}
	db, err := bbolt.Open(path, 0o600, &options)
	if err != nil {
		if err = explain(path, err); isNew && errors.Is(err, ErrFull) {
			os.Remove(path) // the next start would take half a file for damage
		}
		return boltStore{}, err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		_, err1 := tx.CreateBucketIfNotExists(logBucket)
		_, err2 := tx.CreateBucketIfNotExists(stableBucket)
		return errors.Join(err1, err2)
	})
	if err != nil {
		db.Close()
		return boltStore{}, explain(path, err)
	}
	return boltStore{db}, nil
}

// verify reads everything in the file, and returns an error if a page or an entry is damaged.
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
		if err := log.ForEach(verifyEntry); err != nil {
			return err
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
		if found := b.Get(key); checksum(key, found) != checksum(key, stored) { // it also touches the pages
			return errors.New("the keys are out of order")
		}
		return nil
	})
}

// verifyEntry decodes only an entry without a right checksum, because a restart must be quick.
func verifyEntry(key, stored []byte) error {
	if value, err := cutChecksum(key, stored); err == nil && len(value) < len(stored) {
		return nil
	}
	return decodeEntry(key, stored, new(raft.Log))
}

func (b boltStore) FirstIndex() (uint64, error) { return b.indexAt((*bbolt.Cursor).First) }
func (b boltStore) LastIndex() (uint64, error)  { return b.indexAt((*bbolt.Cursor).Last) }

// indexAt returns 0 for an empty log.
func (b boltStore) indexAt(seek func(*bbolt.Cursor) (key, value []byte)) (index uint64, err error) {
	err = b.View(func(tx *bbolt.Tx) error {
		if key, _ := seek(tx.Bucket(logBucket).Cursor()); key != nil {
			index = binary.BigEndian.Uint64(key)
		}
		return nil
	})
	return index, err
}

func (b boltStore) GetLog(index uint64, l *raft.Log) error {
	return b.View(func(tx *bbolt.Tx) error {
		key := encodeNumber(index)
		stored := tx.Bucket(logBucket).Get(key)
		if stored == nil {
			return raft.ErrLogNotFound
		}
		return decodeEntry(key, stored, l)
	})
}

func (b boltStore) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

func (b boltStore) StoreLogs(logs []*raft.Log) error {
	return b.Update(func(tx *bbolt.Tx) error {
		for _, l := range logs {
			var value []byte
			if err := codec.NewEncoderBytes(&value, entryCodec).Encode(l); err != nil {
				return err
			}
			key := encodeNumber(l.Index)
			if err := tx.Bucket(logBucket).Put(key, appendChecksum(key, value)); err != nil {
				return err
			}
		}
		return nil
	})
}

func (b boltStore) DeleteRange(first, last uint64) error {
	return b.Update(func(tx *bbolt.Tx) error {
		c := tx.Bucket(logBucket).Cursor()
		end := encodeNumber(last)
		for key, _ := c.Seek(encodeNumber(first)); key != nil && bytes.Compare(key, end) <= 0; key, _ = c.Next() {
			if err := c.Delete(); err != nil {
				return err
			}
		}
		return nil
	})
}

func (b boltStore) Set(key, value []byte) error {
	return b.Update(func(tx *bbolt.Tx) error { return tx.Bucket(stableBucket).Put(key, value) })
}

func (b boltStore) Get(key []byte) (value []byte, err error) {
	err = b.View(func(tx *bbolt.Tx) error {
		stored := tx.Bucket(stableBucket).Get(key)
		if stored == nil {
			return errNotFound
		}
		value = append(value, stored...)
		return nil
	})
	return value, err
}

func (b boltStore) SetUint64(key []byte, n uint64) error {
	return b.Set(key, appendChecksum(key, encodeNumber(n)))
}

func (b boltStore) GetUint64(key []byte) (uint64, error) {
	stored, err := b.Get(key)
	if err != nil {
		return 0, err
	}
	value, err := cutChecksum(key, stored)
	if err != nil || len(value) != 8 {
		return 0, fmt.Errorf("%s: %w", key, errDamaged)
	}
	return binary.BigEndian.Uint64(value), nil
}
