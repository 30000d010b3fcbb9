package inspect

import (
	"context"
	"io"
	"testing"
)

func TestStepsAndInspectionsExcludeEachOther(t *testing.T) {
	dir := t.TempDir()
	var steps io.Closer
	var err error
	if whileShared(dir, func() { steps, err = HoldStepLock(t.Context(), dir) }) || err != nil {
		t.Fatalf("the first steps began unnoticed: %v", err)
	}
	if whileShared(dir, func() {}) {
		t.Error("running steps went unnoticed")
	}
	steps.Close()
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	if !whileShared(dir, func() { _, err = HoldStepLock(impatient, dir) }) || err == nil {
		t.Error("steps did not wait for an inspection")
	}
}

func FuzzLastValue(f *testing.F) {
	f.Add("ID=debian\n[Network]")
	f.Fuzz(func(t *testing.T, before string) {
		got := lastValue(before+"\nID = \"ubuntu\"\n#ID=x\nID_LIKE=debian", "ID")
		if got != "ubuntu" {
			t.Errorf("after %q: %q", before, got)
		}
	})
}
