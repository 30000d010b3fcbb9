package account

import (
	"strings"
	"testing"

	"systole/crm/service/cluster"
)

func TestPasswords(t *testing.T) {
	const password = "four wild horses sing"
	hash, err := Hash([]byte(password))
	if err != nil {
		t.Fatal(err)
	}
	again, err := Hash([]byte(password))
	if err != nil || string(again) == string(hash) || strings.Contains(string(hash), password) {
		t.Fatalf("two hashes of one password: %q, %q, %v", string(hash), string(again), err)
	}
	if !Matches(hash, []byte(password)) || Matches(hash, []byte(password+"s")) || Matches(hash, nil) {
		t.Error("the wrong password matches, or the right one does not")
	}
	for _, broken := range []string{"", "x", string(hash[1:]), string(hash) + "A", strings.Replace(string(hash), "t=3", "t=1", 1), string(hash[:len(hash)-1]) + "!"} {
		if Matches(cluster.Secret(broken), []byte(password)) {
			t.Errorf("%q lets somebody in", broken)
		}
	}
	for _, p := range []string{"", "eleven char", "одиннадцать", strings.Repeat("x", maxPasswordLen+1)} {
		if _, err := Hash([]byte(p)); err == nil {
			t.Errorf("a password of %d characters is taken", len(p))
		}
	}
}

func TestNames(t *testing.T) {
	for name, ok := range map[string]bool{"alice": true, "a.b-c_d@example.org": true, "": false, "-rf": false, "a b": false, "a/b": false, "ä": false, "a\n": false} {
		if (Check(name) == nil) != ok {
			t.Errorf("%q: %v", name, Check(name))
		}
		if err := Key(name).Check(); ok && err != nil {
			t.Error(err)
		}
	}
}
