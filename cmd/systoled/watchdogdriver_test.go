package main

import (
	"slices"
	"strings"
	"testing"
)

const moduleList = "# iTCO_wdt\n\n  softdog\r\n;i6300esb\nbonding mode=1"

func TestListedModules(t *testing.T) {
	got := listedModules(moduleList)
	if !slices.Equal(got, []string{"softdog", "bonding"}) {
		t.Errorf("%q lists %q", moduleList, got)
	}
}

func FuzzListedModules(f *testing.F) {
	f.Add(moduleList)
	f.Fuzz(func(t *testing.T, text string) {
		modules := listedModules(text)
		again := listedModules(strings.Join(modules, "\n"))
		if !slices.Equal(again, modules) {
			t.Errorf("%q is read back as %q", modules, again)
		}
	})
}
