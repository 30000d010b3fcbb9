package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bbolterrors "go.etcd.io/bbolt/errors"
)

// This file adds a checksum to each entry and each number in raft.db. Releases up to 1.3.0 know no checksums, so the format must
// stay readable for them, and a value without a checksum counts as valid.

var errDamaged = errors.New("it has changed since it was written")

// An entry's checksum follows its data, written in binary with a tab for 0 and a carriage return for 1. Earlier releases parse
// the data as JSON, which allows only white space after the value. No encoder here writes these two characters.
const (
	binaryDigits = "\t\r"
	checksumSize = 32 // bytes, one for each bit of a CRC-32
)

const numberSize = 8

func checksum(key, value []byte) uint32 {
	return crc32.Update(crc32.ChecksumIEEE(key), crc32.IEEETable, value)
}

func entryChecksum(l *raft.Log) []byte {
	at := l.AppendedAt
	fields := fmt.Appendf(nil, "%d %d %d %d.%d %x", l.Index, l.Term, l.Type, at.Unix(), at.Nanosecond(), l.Extensions)
	sum := checksum(fields, l.Data)
	digits := make([]byte, checksumSize)
	for bit := range digits {
		digits[bit] = binaryDigits[sum>>bit&1]
	}
	return digits
}

// cutChecksum splits the data of a stored entry. Half of the digits are enough to recognise a checksum, because it may
// be damaged itself.
func cutChecksum(stored []byte) (data, sum []byte, found bool) {
	end := max(0, len(stored)-checksumSize)
	data, sum = stored[:end], stored[end:]
	if bytes.Count(sum, []byte{binaryDigits[0]})+bytes.Count(sum, []byte{binaryDigits[1]}) < checksumSize/2 {
		return stored, nil, false
	}
	return data, sum, true
}

// removeChecksum strips the checksum from an entry that was read from the disk, and reports whether the entry is intact.
func removeChecksum(l *raft.Log) (intact bool) {
	data, sum, found := cutChecksum(l.Data)
	if !found {
		needsData := l.Type == raft.LogConfiguration || l.Type == raft.LogCommand && len(l.Extensions) == 0
		return len(data) > 0 || !needsData
	}
	l.Data = data
	return bytes.Equal(sum, entryChecksum(l))
}

// boltStore is raft-boltdb with checksums.
type boltStore struct{ *raftboltdb.BoltStore }

func (b boltStore) GetLog(index uint64, l *raft.Log) error {
	*l = raft.Log{} // the decoder keeps the fields that it does not find
	err := b.BoltStore.GetLog(index, l)
	if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, bbolterrors.ErrDatabaseNotOpen) {
		return err
	}
	if err != nil || l.Index != index || !removeChecksum(l) {
		return fmt.Errorf("log entry %d: %w", index, errDamaged)
	}
	return nil
}

func (b boltStore) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

func (b boltStore) StoreLogs(logs []*raft.Log) error {
	stored := make([]*raft.Log, len(logs))
	for i, l := range logs {
		copied := *l
		copied.Data = slices.Concat(l.Data, entryChecksum(l))
		stored[i] = &copied
	}
	return b.BoltStore.StoreLogs(stored)
}

// readNumber reads a number from raft.db while the store is running. A wrong checksum is reported as [ErrCorrupt].
func (s *Store) readNumber(key []byte) (uint64, error) {
	n, err := readUint64(s.files.stable, key)
	if errors.Is(err, errDamaged) {
		err = corrupt(filepath.Join(s.cfg.Dir, logFile), err)
	}
	return n, err
}

// encodeNumber puts the checksum after the number, where raft-boltdb does not read.
func encodeNumber(key []byte, n uint64) []byte {
	number := binary.BigEndian.AppendUint64(nil, n)
	return binary.BigEndian.AppendUint32(number, checksum(key, number))
}

func (b boltStore) SetUint64(key []byte, n uint64) error { return b.Set(key, encodeNumber(key, n)) }

func (b boltStore) GetUint64(key []byte) (uint64, error) {
	stored, err := b.Get(key)
	if err != nil {
		return 0, err
	}
	if len(stored) >= numberSize {
		n := binary.BigEndian.Uint64(stored)
		if len(stored) == numberSize || bytes.Equal(stored, encodeNumber(key, n)) {
			return n, nil
		}
	}
	return 0, fmt.Errorf("%s: %w", key, errDamaged)
}
