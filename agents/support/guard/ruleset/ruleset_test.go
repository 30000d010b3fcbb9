package ruleset

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOurRulesAreFound(t *testing.T) {
	for text, hasOurs := range map[string]bool{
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
		if copies, err := CleanSaved(etc); err != nil || (copies != nil) != hasOurs {
			t.Errorf("%q: %q, %v", text, copies, err)
		}
	}
}

const (
	guardTable = "table netdev systole-guard-eth0 {\n\tchain out {\n\t\tip saddr { 192.0.2.1 } drop comment \"}\" # }\n\t}\n}\n"
	userTable  = "table inet systole-ports {\n\tchain in { tcp dport 7737 accept comment \"table ip systole-fullnat-x {\"; }\n}\n"
	userNAT    = "*nat\n:POSTROUTING ACCEPT [0:0]\n:SYSTOLE-MINE - [0:0]\n"
	ourNAT     = ":SYSTOLE-FULLNAT-0A - [0:0]\n[1:60] -A POSTROUTING -j SYSTOLE-FULLNAT-0A\n-A SYSTOLE-FULLNAT-0A -j MASQUERADE\n"
)

func TestOnlyOurRulesAreRemoved(t *testing.T) {
	const refused = "(refused)"
	for text, want := range map[string]string{
		userTable: userTable,
		"flush ruleset\n" + guardTable + userTable + guardTable + "\n# end": "flush ruleset\n" + userTable + "\n# end",
		"# {\n  table ip systole-fullnat-lb { # handle 3\r\n  }\r\n":        "# {\n",
		"flush ruleset; table netdev systole-guard-a {} # saved\n":          "flush ruleset;  # saved\n",
		"table netdev systole-guard-a {\n}":                                 "",
		"delete table netdev systole-guard-eth0\n":                          "delete table netdev systole-guard-eth0\n",
		guardTable + "flush table netdev systole-guard-eth0":                refused,
		"table netdev systole-guard-eth0 {\n" + userTable:                   refused,
		userNAT + ourNAT + "-A POSTROUTING -j SYSTOLE-MINE\nCOMMIT\n":       userNAT + "-A POSTROUTING -j SYSTOLE-MINE\nCOMMIT\n",
		userNAT + ourNAT + "-A SYSTOLE-MINE -j SYSTOLE-FULLNAT-0A\n":        refused,
	} {
		got, _, err := withoutOurs(text)
		if err != nil {
			got = refused
		}
		if got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func wantText(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("%s has %q, want %q (%v)", path, got, want, err)
	}
}

func TestCleanSaved(t *testing.T) {
	etc := t.TempDir()
	t.Chdir(etc)
	const includes = "include \"rules/*\"\n"
	must(t, os.Mkdir("rules", 0o755), os.Symlink("firewall", "nftables.conf"),
		os.WriteFile("firewall", []byte(guardTable+includes), 0o750), os.WriteFile("rules/saved", []byte(userTable+guardTable), 0o600))
	hasAttributes := unix.Setxattr("firewall", "user.label", []byte("x"), 0) == nil
	for _, want := range []int{2, 0} {
		if copies, err := CleanSaved(etc); err != nil || len(copies) != want {
			t.Errorf("kept %q, want %d copies: %v", copies, want, err)
		}
	}
	if again, err := CleanSaved(etc); again != nil || err != nil {
		t.Errorf("a second cleaning: %q, %v", again, err)
	}
	wantText(t, "firewall", includes)
	wantText(t, "firewall.with-systole", guardTable+includes)
	wantText(t, "rules/saved", userTable)
	wantText(t, "rules/.saved.with-systole", userTable+guardTable)
	if info, err := os.Stat("firewall"); err != nil || info.Mode() != 0o750 {
		t.Errorf("the mode has changed: %v, %v", info, err)
	}
	if _, err := unix.Getxattr("firewall", "user.label", nil); hasAttributes && err != nil {
		t.Errorf("the attribute is lost: %v", err)
	}
}

func TestFileThatIsBeingSavedIsLeftAlone(t *testing.T) {
	etc := t.TempDir()
	saving, err := os.Create(filepath.Join(etc, "nftables.conf"))
	must(t, err)
	_, err = saving.WriteString(guardTable)
	must(t, err)
	if _, err := CleanSaved(etc); err == nil {
		t.Error("there is no warning")
	}
	_, err = saving.WriteString(userTable)
	must(t, err, saving.Close())
	_, err = CleanSaved(etc)
	must(t, err)
	wantText(t, saving.Name(), userTable)
}

func FuzzWithoutOurs(f *testing.F) {
	f.Add("lan+ü:0/%")
	f.Add(userTable + guardTable)
	f.Add(userNAT + ourNAT)
	f.Fuzz(func(t *testing.T, text string) {
		if rest, name, err := withoutOurs(text); err == nil && (name == "") != (rest == text) {
			t.Errorf("%q became %q, for %q", text, rest, name)
		}
		rest, name, err := withoutOurs(userTable + "table netdev systole-guard-x" + Escape(text) + " {\n}\n")
		if err != nil || rest != userTable || Unescape(strings.TrimPrefix(name, "systole-guard-x")) != text {
			t.Errorf("the table of the device %q is %q, and leaves %q: %v", text, name, rest, err)
		}
	})
}
