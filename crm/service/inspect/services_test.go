package inspect

import (
	"strings"
	"testing"
)

func TestProgramNames(t *testing.T) {
	const rest = " ; ignore_errors=no ; start_time=[n/a] ; stop_time=[n/a] ; pid=0 ; code=(null) ; status=0/0 }\nId=shopdb.service"
	const direct = "MainPID=0\nExecStart={ path=/usr/sbin/mariadbd ; argv[]=/usr/sbin/mariadbd --user=root" + rest
	for _, c := range []struct{ shown, running, want string }{
		{direct, "", "mariadbd"},
		{direct, "/usr/sbin/mariadbd", "mariadbd"},
		{"ExecStart={ path=/opt/my shop/start ; argv[]=start" + rest, "/usr/bin/postgres (deleted)", "start postgres"},
		{"Id=shop.target", "", ""},
	} {
		if got := strings.Join(programNames(c.shown, c.running), " "); got != c.want {
			t.Errorf("%q with the process %q has the programs %q, want %q", c.shown, c.running, got, c.want)
		}
	}
}

func FuzzProgramNames(f *testing.F) {
	f.Add("--password=x ; path=/y")
	f.Fuzz(func(t *testing.T, arguments string) {
		if names := programNames("ExecStart={ path=/bin/x ; argv[]=x "+arguments, ""); names[0] != "x" {
			t.Errorf("the programs are %q", names)
		}
	})
}
