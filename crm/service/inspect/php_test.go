package inspect

import (
	"encoding/json"
	"os"
	"path"
	"testing"
)

const phpInfo = `Loaded Configuration File => /etc/php.ini
Scan this dir for additional .ini files => /etc/php.d
mysqli.default_socket => no value => no value
pdo_mysql.default_socket => /var/lib/mysql/mysql.sock => /var/lib/mysql/mysql.sock
`

func TestPHPInfo(t *testing.T) {
	want := PHP{Socket: "/var/lib/mysql/mysql.sock", File: "/etc/php.ini", Dir: "/etc/php.d"}
	if got := parsePHPInfo(phpInfo); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestQuestionForPHPIsReadInBothForms(t *testing.T) {
	for text, want := range map[string]bool{`{"files": ["/usr/bin/php"]}`: true, `{"php": true}`: true, `{"files": ["/etc"]}`: false} {
		var q Questions
		if err := json.Unmarshal([]byte(text), &q); err != nil || q.asksForPHP() != want {
			t.Errorf("%s asks for PHP: %v, %v", text, q.asksForPHP(), err)
		}
	}
}

func FuzzPHPInfo(f *testing.F) {
	f.Add(phpInfo)
	f.Fuzz(func(t *testing.T, info string) {
		php := parsePHPInfo(info)
		for _, p := range []string{php.Socket, php.File, php.Dir} {
			if p != "" && !path.IsAbs(p) {
				t.Errorf("%q is no absolute path", p)
			}
		}
	})
}

func TestInstalledPHP(t *testing.T) {
	if _, err := os.Stat("/usr/sbin/a2enmod"); err != nil {
		t.Skip("needs Debian's Apache")
	}
	if _, found := findFile("/etc/php/*/apache2/php.ini"); !found {
		t.Skip("needs libapache2-mod-php")
	}
	all := phps(t.Context())
	if path.Base(path.Dir(all.CLI.Dir)) != "cli" || path.Base(path.Dir(all.Apache.Dir)) != "apache2" {
		t.Errorf("got %+v", all)
	}
}
