package ruleset

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckSaved(t *testing.T) {
	for text, warns := range map[string]bool{
		"table inet filter {\n}\n# table netdev systole-guard-eth0 {\n": false,
		"include \"nftables.conf\"\n":                                   false,
		"flush ruleset\ntable netdev systole-guard-eth0 {\n}\n":         true,
		"*nat\n:SYSTOLE-FULLNAT-0A - [0:0]\n":                           true,
	} {
		etc := t.TempDir()
		for name, content := range map[string]string{"nftables.conf": `include "*.nft"`, "saved.nft": text} {
			if err := os.WriteFile(filepath.Join(etc, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := CheckSaved(etc); (err != nil) != warns {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func FuzzScan(f *testing.F) {
	f.Add("lan+ü:0/%")
	f.Fuzz(func(t *testing.T, device string) {
		scan(device)
		name, _ := scan("table netdev systole-guard-" + Escape(device) + " {")
		if Unescape(strings.TrimPrefix(name, "systole-guard-")) != device {
			t.Errorf("%q became %q", device, name)
		}
	})
}
