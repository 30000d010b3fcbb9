package phpmodules

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestLinkWithoutPackage(t *testing.T) {
	dir := t.TempDir()
	enabled, file := dir+"/8.2/fpm/conf.d", dir+"/gd.ini"
	err := errors.Join(os.MkdirAll(enabled, 0o755), os.WriteFile(file, nil, 0o644), os.Symlink(file, enabled+"/20-gd.ini"), Check(dir), os.Remove(file))
	if err != nil {
		t.Fatal(err)
	}
	if err := Check(dir); !strings.Contains(fmt.Sprint(err), "module gd is enabled but not installed") {
		t.Errorf("got %v", err)
	}
}
