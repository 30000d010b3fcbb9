package alerts

import (
	"encoding/json"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"
)

func TestLedgerOfRelease150OpensWhole(t *testing.T) {
	saved, err := exec.Command("tar", "-xzOf", "../../../integration/stored/testdata/b47f156f.tar.gz", "--wildcards", "a/*/alerts").Output()
	path := filepath.Join(t.TempDir(), "alerts")
	if err != nil || os.WriteFile(path, saved, 0o600) != nil {
		t.Fatal("the saved ledger cannot be unpacked: ", err)
	}
	d := NewDispatcher()
	d.Storage, d.Log = LedgerFile(path), slog.New(slog.NewTextHandler(t.Output(), nil))
	d.loadLedger()

	var got, want any
	written, _ := json.Marshal(savedState{Receipts: d.problems.ledger, Failures: d.failing})
	_, _ = json.Unmarshal(written, &got), json.Unmarshal(saved, &want)
	if len(d.problems.ledger.open()) == 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("the ledger is read as\n%s\nbut was saved as\n%s", written, saved)
	}
}
