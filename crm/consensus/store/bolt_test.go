package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"systole/crm/consensus/command"
	"systole/integration/sim/fabric"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// entryKinds has one entry of each kind, from index 1.
func entryKinds(term uint64) []*raft.Log {
	servers := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "a/1", Address: "a:1"}}})
	logs := []*raft.Log{
		{Type: raft.LogConfiguration, Data: servers},
		{Type: raft.LogCommand, Data: []byte(`{"ip":"192.0.2.10"}`), AppendedAt: time.Unix(1e9, 123)},
		{Type: raft.LogCommand, Extensions: encodeMark("a"), AppendedAt: time.Unix(1e9, 0).UTC()},
		{Type: raft.LogNoop},
	}
	for i, l := range logs {
		l.Index, l.Term = uint64(i+1), term
	}
	return logs
}

// Some bits, such as those of a time zone, have no meaning.
func TestNoFlippedBitChangesAnEntry(t *testing.T) {
	path := filepath.Join(t.TempDir(), logFile)
	b, err := openBolt(path)
	check(t, err)
	check(t, errors.Join(b.StoreLogs(entryKinds(1)), b.Close()))

	db, err := bbolt.Open(path, 0, &bbolt.Options{NoSync: true})
	check(t, err)
	var originals []*raft.Log // by the key under which a changed copy is stored
	const firstCopy = 100
	check(t, db.Update(func(tx *bbolt.Tx) error {
		log := tx.Bucket(logBucket)
		for _, l := range entryKinds(1) {
			stored := slices.Clone(log.Get(binary.BigEndian.AppendUint64(nil, l.Index)))
			for bit := range 8 * len(stored) {
				changed := slices.Clone(stored)
				changed[bit/8] ^= 1 << (bit % 8)
				check(t, log.Put(binary.BigEndian.AppendUint64(nil, uint64(firstCopy+len(originals))), changed))
				originals = append(originals, l)
			}
		}
		return nil
	}))
	check(t, db.Close())

	b, err = openBolt(path)
	check(t, err)
	defer b.Close()
	for i, want := range originals {
		var got raft.Log
		accepted := b.BoltStore.GetLog(uint64(firstCopy+i), &got) == nil && got.Index == want.Index && removeChecksum(&got)
		if diff := cmp.Diff(*want, got, cmpopts.EquateEmpty()); accepted && diff != "" {
			t.Errorf("a changed entry is accepted: %s", diff)
		}
	}
}

func TestChecksumDoesNotDisturbTheDecoders(t *testing.T) {
	for _, size := range []int{1, 1 << 20} { // the larger entry is compressed
		data, err := command.Encode(set("x", strings.Repeat("y", size)))
		check(t, err)
		_, err = command.Decode(append(data, entryChecksum(&raft.Log{Data: data})...))
		check(t, err)
	}
	l := entryKinds(1)[0]
	if c := raft.DecodeConfiguration(append(l.Data, entryChecksum(l)...)); len(c.Servers) != 1 {
		t.Errorf("the configuration is %v", c)
	}
}

// Releases up to 1.3.0 use raft-boltdb alone. Each side must read what the other has written, also over its own entries.
func TestEarlierReleasesShareTheFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), logFile)
	type file interface {
		raft.LogStore
		raft.StableStore
		Close() error
	}
	earlier := func() (file, error) { return raftboltdb.NewBoltStore(path) }
	present := func() (file, error) { return openBolt(path) }
	for i, open := range []func() (file, error){earlier, present, earlier, present} {
		f, err := open()
		check(t, err)
		if term := uint64(i); term > 0 {
			for _, want := range entryKinds(term) {
				var got raft.Log
				check(t, f.GetLog(want.Index, &got))
				got.Data, _, _ = cutChecksum(got.Data) // an earlier release leaves it to the decoder
				if diff := cmp.Diff(*want, got, cmpopts.EquateEmpty()); diff != "" {
					t.Errorf("round %d: %s", i, diff)
				}
			}
			if got, err := f.GetUint64(keyTerm); got != term {
				t.Errorf("round %d: term %d, %v", i, got, err)
			}
		}
		check(t, errors.Join(f.StoreLogs(entryKinds(uint64(i+1))), f.SetUint64(keyTerm, uint64(i+1)), f.Close()))
	}
}

// overwrite changes a text wherever a file has it, in place.
func overwrite(t *testing.T, path, from, to string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if !bytes.Contains(b, []byte(from)) {
		t.Fatalf("%s does not have %q: %v", path, from, err)
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	check(t, err)
	_, err = f.Write(bytes.ReplaceAll(b, []byte(from), []byte(to)))
	check(t, errors.Join(err, f.Close()))
}

func TestOpenRefusesChangedBytes(t *testing.T) {
	term := string(keyTerm) + "\x00"
	for from, to := range map[string]string{"192.0.2.10": "192.0.2.18", "logs": "lngs", term: string(keyTerm) + "\x01"} {
		dir := t.TempDir()
		s, stop := solo(t, dir, testCIB())
		active(t, s)
		_, err := s.Propose(t.Context(), set("x", "192.0.2.10"))
		check(t, errors.Join(err, stop()))
		overwrite(t, filepath.Join(dir, logFile), from, to)
		f := fabric.New(1).Attach("a:1", "a")
		defer f.Close()
		cfg := Config{Dir: dir, Node: "a", Fabric: f, Timing: fastTiming(t), Clock: Boottime}
		if _, err := Open(cfg); !errors.Is(err, ErrCorrupt) {
			t.Errorf("with %q, Open returns %v", to, err)
		}
	}
}

func TestChangedNoteIsDamage(t *testing.T) {
	dir := t.TempDir()
	s, stop := solo(t, dir, testCIB())
	check(t, errors.Join(s.SetNote("armed", 1), stop()))
	overwrite(t, filepath.Join(dir, logFile), "note:armed\x00", "note:armed\x01")
	s, stop = solo(t, dir, nil)
	defer stop()
	if _, err := s.Note("armed"); !errors.Is(err, ErrCorrupt) {
		t.Errorf("the note is read with %v", err)
	}
}

// Bbolt would crash in a goroutine of its own if it met these pages.
func TestOpenRefusesDamagedPages(t *testing.T) {
	const flagsAt, overflowAt, headerSize, elementSize, branchFlag = 8, 12, 16, 16, 1
	for name, damage := range map[string]func(page []byte){
		"length": func(page []byte) { page[overflowAt+2] ^= 0x10 },
		"key": func(page []byte) {
			second := page[headerSize+elementSize:]
			second[binary.NativeEndian.Uint32(second)+7]++
		},
	} {
		path := filepath.Join(t.TempDir(), logFile)
		b, err := openBolt(path)
		check(t, err)
		var logs []*raft.Log
		for i := range uint64(60) {
			logs = append(logs, &raft.Log{Index: i + 1, Data: make([]byte, os.Getpagesize()/10)})
		}
		check(t, errors.Join(b.StoreLogs(logs), b.Close()))
		file, err := os.ReadFile(path)
		check(t, err)
		for page := range slices.Chunk(file, os.Getpagesize()) {
			if binary.NativeEndian.Uint16(page[flagsAt:]) == branchFlag {
				damage(page)
			}
		}
		check(t, os.WriteFile(path, file, 0o600))
		if verify(path) == nil {
			t.Errorf("a branch page with another %s is accepted", name)
		}
	}
}

// A newcomer needs the whole log, of which an entry was damaged after the leader's start.
func TestDamagedEntryIsNotSent(t *testing.T) {
	network := fabric.New(1)
	ended := make(chan error, 2)
	run := func(cfg Config) *Store {
		f := network.Attach(cfg.Node+":1", cfg.Node)
		cfg.Fabric, cfg.Timing, cfg.Clock = f, fastTiming(t), Boottime
		s, err := Open(cfg)
		check(t, err)
		done := make(chan struct{})
		go func() { ended <- s.Run(t.Context()); close(done) }()
		t.Cleanup(func() { f.Close(); <-done })
		return s
	}
	dir := t.TempDir()
	a, b := run(Config{Dir: dir, Node: "a", Bootstrap: testCIB()}), run(Config{Node: "b"})
	active(t, a)
	_, err := a.Propose(t.Context(), set("x", "192.0.2.10"))
	check(t, err)
	damaged := a.Snapshot().Index
	overwrite(t, filepath.Join(dir, logFile), "192.0.2.10", "192.0.2.18")
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	_ = a.AddNonvoter(ctx, b.ID(), "b:1") // the store may stop before it answers
	select {
	case err = <-ended:
	case <-ctx.Done():
	}
	if !errors.Is(err, ErrCorrupt) || b.LastIndex() >= damaged {
		t.Errorf("the leader has ended with %v, and the newcomer has %d entries", err, b.LastIndex())
	}
}

// The state comes from the older snapshot and the log if the newest one's metadata has changed.
func TestChangedSnapshotMetadata(t *testing.T) {
	for from, to := range map[string]string{
		`"Suffrage":0`: `"Suffrage":1`, `"a:1`: `"c:1`, `"Term":`: `"Term":1`,
		`"Size":`: `"Sizd":`, `"Version":1`: `"Version":0`,
	} {
		t.Run(to, func(t *testing.T) {
			dir := grown(t, 1)
			paths, _ := filepath.Glob(filepath.Join(dir, snapshotDir, "*", "meta.json"))
			overwrite(t, paths[0], from, to)
			s, stop := solo(t, dir, nil)
			defer stop()
			if _, err := os.Stat(paths[0]); err == nil {
				t.Fatal("the snapshot is still there")
			}
			active(t, s)
			if got := value(s.Snapshot().CIB, "x"); got != fmt.Sprint(5) {
				t.Errorf("x is %q, want 5", got)
			}
		})
	}
}
