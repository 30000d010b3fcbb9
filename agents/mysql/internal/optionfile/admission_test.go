package optionfile

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

func TestAdmission(t *testing.T) {
	for args, want := range map[string]string{
		"":                                      "",
		"--skip-networking":                     "skip-networking",
		"--skip-networking --skip_networking=0": "",
		"--port=3307":                           "port=3307",
		"--port=0":                              "",
		"--bind-address=127.0.0.1,::1":          "bind-address",
		"--bind-address=127.0.0.1,10.0.0.1":     "",
		"--require_secure_transport=on":         "",
		"--loose-wsrep_on=1":                    "wsrep-on",
		"--wsrep_on=off --innodb-read-only=0":   "",
		"--innodb_force_recovery=3":             "innodb-force-recovery=3",
		"--skip-replica-preserve-commit-order":  "commit-order",
	} {
		s := Settings{}
		s.AddArgs(strings.Fields(args))
		err := cmp.Or(s.Conflict(), s.LinkBlocker(Link{Host: "a", Port: "3306"}))
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %q", args, err, want)
		}
	}
}

func FuzzOnlySets(f *testing.F) {
	f.Add("set autocommit=0;")
	f.Fuzz(func(t *testing.T, text string) {
		if OnlySets(text+";CALL audit.login()") || OnlySets("SET NAMES latin1;"+text) != OnlySets(text) {
			t.Errorf("%q changes how its neighbour is read", text)
		}
	})
}
