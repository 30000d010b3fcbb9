package secret

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"
)

func TestRepairRewritesADamagedFile(t *testing.T) {
	dir, keys, key := t.TempDir(), [][]byte{bytes.Repeat([]byte{1}, 32)}, Key{Resource: "db", Parameter: "passwd"}
	v, _, err := Open(dir, keys)
	if err != nil {
		t.Fatal(err)
	}
	_, err = v.put(key, []byte("hush"), false, "a", time.Now())
	if err := errors.Join(err, os.Truncate(v.path, 20), v.Repair()); err != nil {
		t.Fatal(err)
	}
	if value, _ := Read(dir, keys).Get(key); string(value) != "hush" {
		t.Errorf("the next daemon finds %d bytes", len(value))
	}
}
