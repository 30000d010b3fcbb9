package lsb

import (
	"os"
	"testing"
	"time"

	"systole/resources"
)

func TestRestartIsNoFailure(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/web", []byte("#!/bin/sh\n[ -e $0.back ] && exit 0\n: > $0.back\nexit 3\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	a, err := Config{Dir: dir}.Find("web")
	if err != nil {
		t.Fatal(err)
	}
	if res := a.Execute(t.Context(), resources.Op{Action: resources.ActionMonitor, Interval: time.Second}); res.Code != resources.OK {
		t.Errorf("a service that was gone for a moment: %+v", res)
	}
}
