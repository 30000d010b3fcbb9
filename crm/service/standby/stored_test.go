package standby

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"testing"
)

func TestHistoryOfRelease150OpensWhole(t *testing.T) {
	saved, err := exec.Command("tar", "-xzOf", "../../../integration/stored/testdata/b47f156f.tar.gz", "a/checks.json").Output()
	path := filepath.Join(t.TempDir(), "checks.json")
	if err != nil || os.WriteFile(path, saved, 0o600) != nil {
		t.Fatal("the saved history cannot be unpacked: ", err)
	}
	loaded := (&historyFile{path: path, warn: func(err error) { t.Error(err) }}).load()

	var got, want any
	written, _ := json.Marshal(loaded)
	_, _ = json.Unmarshal(written, &got), json.Unmarshal(saved, &want)
	if len(loaded.Addresses["vip"].Worked) == 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("the history is read as\n%s\nbut was saved as\n%s", written, saved)
	}
}
