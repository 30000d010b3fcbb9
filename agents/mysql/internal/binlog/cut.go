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
	"systole/agents/nofollow"
)

// This file cuts unconfirmed transactions off the binary log of a crashed MySQL primary. Crash recovery commits the
// prepared transactions that are in the log, and rolls back the others. MySQL has no option to cut the log first.

// The format of the binary log, version 4 (MySQL's documentation of the replication protocol).
const (
	logMagic   = "\xfebin"
	headerSize = 19 // time 4, type 1, server 4, size 4, next 4, flags 2
	flagInUse  = 1  // of the first event: the file was not closed

	eventQuery       = 2
	eventDescription = 15
	eventGTID        = 33
)

// undoable are the events that transactions of rows are made of, besides GTID and BEGIN: the commit of a prepared transaction, the
// table map, the statement as a comment, and rows that are written, updated, deleted, and updated in part.
var undoable = map[byte]bool{16: true, 19: true, 29: true, 30: true, 31: true, 32: true, 39: true}

// cutPoint returns the offset of the first transaction that is not in kept; 0 if there is none. It fails if the log
// cannot be read, or if the server would not roll back everything from there on.
func cutPoint(log io.Reader, kept gtid.Position) (cut int64, err error) {
	r := bufio.NewReader(log)
	head, _ := r.Peek(len(logMagic) + headerSize) // a short one is refused below
	if len(head) < len(logMagic)+headerSize || string(head[:4]) != logMagic || head[4+4] != eventDescription {
		return 0, errors.New("the file is encrypted, or is not a binary log")
	}
	if head[4+17]&flagInUse == 0 {
		return 0, nil // all of it is committed
	}
	for at, size := int64(0), len(logMagic); ; {
		if _, err := r.Discard(size); err != nil {
			return cut, ignoreEnd(err)
		}
		at += int64(size)
		if head, err = r.Peek(headerSize); err != nil {
			return cut, ignoreEnd(err)
		}
		kind := head[4]
		if size = int(binary.LittleEndian.Uint32(head[9:]) & (1<<31 - 1)); size < headerSize {
			return cut, nil // torn by the power cut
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
		case cut == 0, undoable[kind]:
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

// Cut cuts what is not among the kept transactions off the newest binary log, and saves it in a file beside it.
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
