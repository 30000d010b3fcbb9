package store

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/config/cib"
)

// This file writes and reads snapshots of the state. A snapshot begins with the line snapshotMagic. Then comes a gzip stream with
// index, term, the last recorded DC (see mark), the CIB as XML, and the history. Numbers are varints; strings follow their
// length.
const snapshotMagic = "systole store 1\n"

// snapshotLimit is the largest unpacked snapshot that is read: many times the largest CIB with all its history.
const snapshotLimit = 1 << 30

// Snapshot is called by raft between two batches of entries. The state is never changed, only replaced. So raft can write
// the snapshot while further entries are applied.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) { return snapshot{m.state()}, nil }

// Restore replaces the state with a snapshot, which may come from this node or from the DC.
func (m *machine) Restore(r io.ReadCloser) error {
	defer r.Close()
	start := time.Now()
	s, err := readSnapshot(r)
	if err != nil {
		return err
	}
	m.cib, m.index, m.term, m.mark, m.history = s.cib, s.index, s.term, s.mark, s.history
	m.publish()
	m.noteDuration(time.Since(start))
	return nil
}

type snapshot struct{ state }

func (s snapshot) Release() {}

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := writeSnapshot(sink, s.state); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

func writeSnapshot(w io.Writer, s state) error {
	if _, err := io.WriteString(w, snapshotMagic); err != nil {
		return err
	}
	z, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	head := binary.AppendUvarint(nil, s.index)
	head = binary.AppendUvarint(head, s.term)
	head = appendString(head, s.mark.Node)
	head = binary.AppendUvarint(head, s.mark.Term)
	length, _ := s.cib.Root().WriteTo(io.Discard) // never fails
	head = binary.AppendUvarint(head, uint64(length))
	for _, part := range []io.WriterTo{bytes.NewReader(head), s.cib.Root(), bytes.NewReader(s.history.append(nil))} {
		if _, err := part.WriteTo(z); err != nil {
			return err
		}
	}
	return z.Close()
}

func readSnapshot(r io.Reader) (state, error) {
	magic := make([]byte, len(snapshotMagic))
	if _, err := io.ReadFull(r, magic); err != nil {
		return state{}, fmt.Errorf("cannot read the snapshot: %w", err)
	}
	if string(magic) != snapshotMagic {
		return state{}, errors.New("cannot read the snapshot: it was written by a newer version of systoled; upgrade this node")
	}
	z, err := gzip.NewReader(r)
	if err != nil {
		return state{}, fmt.Errorf("cannot read the snapshot: %w", err)
	}
	b, err := io.ReadAll(io.LimitReader(z, snapshotLimit))
	if err != nil {
		return state{}, fmt.Errorf("cannot read the snapshot: %w", err)
	}
	d := decoder{rest: b}
	s := state{index: d.number(), term: d.number(), mark: mark{d.string(), d.number()}}
	xml := d.bytes()
	s.history = d.history()
	if d.err != nil || len(d.rest) > 0 {
		return state{}, errors.New("cannot read the snapshot: it is malformed")
	}
	if s.cib, err = cib.ParseCIB(bytes.Clone(xml), cib.MaxBytes(len(xml))); err != nil {
		return state{}, fmt.Errorf("cannot read the snapshot: %w", err)
	}
	return s, nil
}

// decoder reads one field after the other. Once a field is malformed, err is set.
type decoder struct {
	rest []byte
	err  error
}

var errMalformed = errors.New("malformed")

func (d *decoder) number() uint64 {
	n, used := binary.Uvarint(d.rest)
	if used <= 0 {
		d.err, d.rest = errMalformed, nil
		return 0
	}
	d.rest = d.rest[used:]
	return n
}

func (d *decoder) bytes() []byte {
	n := d.count()
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) string() string { return string(d.bytes()) }

// count reads how many items follow. Each takes at least one byte, so a number larger than the rest is an error.
func (d *decoder) count() int {
	n := d.number()
	if n > uint64(len(d.rest)) {
		d.err, d.rest = errMalformed, nil
		return 0
	}
	return int(n)
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// markVersion is the first byte of a mark's log entry; the node's name follows.
const markVersion = 1

func encodeMark(node string) []byte { return append([]byte{markVersion}, node...) }

func decodeMark(b []byte) (node string, err error) {
	if len(b) == 0 || b[0] != markVersion {
		return "", errors.New("it was written by a newer version of systoled")
	}
	return string(b[1:]), nil
}
