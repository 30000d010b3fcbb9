package binlog

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/support/nofollow"
)

// This file cuts the transactions that no replica has acknowledged off the binary log of a crashed MySQL primary. Crash recovery
// then rolls them back, because it commits only the prepared transactions that are in the log. MySQL has no option for this.

// The format of the binary log, version 4 (MySQL's documentation of the replication protocol).
const (
	logMagic                            = "\xfebin"
	headerSize                          = 19       // bytes: time 4, type 1, server 4, size 4, next 4, flags 2
	typeOffset, sizeOffset, flagsOffset = 4, 9, 17 // within the header
	flagInUse                           = 1        // set in the first event while the file has not been closed

	eventQuery       = 2
	eventDescription = 15
	eventGTID        = 33
)

// undoable has the event types, besides GTID and BEGIN, that crash recovery can roll back: XID (16), table map (19), the
// statement as a comment (29), and rows that are written (30), updated (31), deleted (32) or partly updated (39).
var undoable = map[byte]bool{16: true, 19: true, 29: true, 30: true, 31: true, 32: true, 39: true}

// cutPoint returns the offset of the first transaction that is not in kept; 0 if there is none. It fails if the log
// cannot be read, or if the server would not roll back everything from there on.
func cutPoint(log io.Reader, kept gtid.Position) (cut int64, err error) {
	r := bufio.NewReader(log)
	head, _ := r.Peek(len(logMagic) + headerSize) // a short one is refused below
	if len(head) < len(logMagic)+headerSize || string(head[:4]) != logMagic || head[len(logMagic)+typeOffset] != eventDescription {
		return 0, errors.New("the file is encrypted, or is not a binary log")
	}
	if head[len(logMagic)+flagsOffset]&flagInUse == 0 {
		return 0, nil // the server closed the log cleanly, so all its transactions are committed
	}
	for at, size := int64(0), len(logMagic); ; { // each round skips the previous event, and reads the one at offset at
		if _, err := r.Discard(size); err != nil {
			return cut, ignoreEnd(err)
		}
		at += int64(size)
		if head, err = r.Peek(headerSize); err != nil {
			return cut, ignoreEnd(err)
		}
		kind := head[typeOffset]
		size = int(binary.LittleEndian.Uint32(head[sizeOffset:]) & (1<<31 - 1))
		if size < headerSize {
			return cut, nil // a power cut has left the last event half written
		}
		event, err := r.Peek(min(size, r.Size()))
		if err != nil {
			return cut, ignoreEnd(err)
		}
		body := event[headerSize:]
		switch {
		case kind == eventGTID && len(body) >= 25: // flags 1, uuid 16, number 8
			id, n := body[1:17], binary.LittleEndian.Uint64(body[17:])
			if !gtid.Has(kept, fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:]), n) {
				cut = cmp.Or(cut, at)
			} else if cut > 0 {
				return 0, fmt.Errorf("the primary has the transaction at offset %d, but not the earlier one at offset %d", at, cut)
			}
		case cut == 0, undoable[kind]: // the event stays in the log, or can be rolled back
		case kind == eventQuery && bytes.Contains(body[max(0, len(body)-10):], []byte("\x00BEGIN")): // a checksum may follow
		default:
			return 0, fmt.Errorf("the statement at offset %d cannot be undone", at)
		}
	}
}

// ignoreEnd drops io.EOF, because the last event may be incomplete.
func ignoreEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// Cut truncates the newest binary log at the first transaction that is not in kept. saved is the file with the removed part.
func (s Store) Cut(set optionfile.Settings, kept gtid.Position) (saved string, err error) {
	newest, err := s.newestListed(logIndex(set, s.Dialect))
	if err != nil {
		return "", err
	}
	log, err := nofollow.OpenFile(s.InData(newest), os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer log.Close()
	cut, err := cutPoint(log, kept)
	if err != nil {
		return "", fmt.Errorf("%s: %w", log.Name(), err)
	}
	if cut == 0 {
		return "", nil
	}
	rest, err := os.CreateTemp(filepath.Dir(log.Name()), "unconfirmed-"+filepath.Base(log.Name())+"-")
	if err != nil {
		return "", err
	}
	defer rest.Close()
	if _, err := io.Copy(rest, io.NewSectionReader(log, cut, disk.Size(log.Name())-cut)); err != nil {
		return "", err
	}
	if err := rest.Sync(); err != nil {
		return "", err
	}
	return rest.Name(), errors.Join(log.Truncate(cut), log.Sync())
}
