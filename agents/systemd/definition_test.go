package systemd

import (
	"os"
	"strings"
	"testing"
)

func TestDefinition(t *testing.T) {
	d := launch{directory: "/srv/app", environment: []string{"CONF=/etc/a.conf"}, extraPaths: []string{"-/optional", "/needed"},
		before: []commandLine{{path: "/bin/mkdir", args: []string{"-p", "/var/app"}}},
		main:   []commandLine{{path: "/bin/python3", args: []string{"app.py", "--config=${CONF}", "-k/etc/key"}}}}.definition()
	for want, got := range map[string][]string{
		"/bin/mkdir /var/app /bin/python3 /srv/app/app.py /etc/a.conf /etc/key": d.Commands, "/srv/app /needed /etc/a.conf": d.Places, "/var/app": d.Made,
	} {
		if strings.Join(got, " ") != want {
			t.Errorf("got %q, want %s", got, want)
		}
	}
}

func TestSharedFilesAreNoBlocker(t *testing.T) {
	nginx := t.TempDir() + "/nginx"
	if err := os.Symlink("/bin/false", nginx); err != nil {
		t.Fatal(err)
	}
	lacksLog := t.TempDir() + "/nginx"
	const script = "#!/bin/sh\necho 'nginx: [emerg] open() \"/srv/www/logs/access.log\" failed' >&2; exit 1\n"
	if err := os.WriteFile(lacksLog, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	for dir, l := range map[string]launch{
		"/srv/www":   {main: []commandLine{{path: lacksLog}}},
		"/etc/nginx": {main: []commandLine{{path: nginx}}},
		"/srv/conf":  {main: []commandLine{{path: nginx, args: []string{"-c", "/srv/conf/nginx.conf"}}}},
		"/srv/code":  {main: []commandLine{{path: "/srv/code/app"}}},
		"/srv/env":   {main: []commandLine{{path: nginx}}, environmentFiles: []environmentFile{{path: "/srv/env/app"}}},
	} {
		shared := WithShared(t.Context(), func(path string) bool { return strings.HasPrefix(path, dir) })
		if with, without := l.checkProgramsAndConfig(shared, false), l.checkProgramsAndConfig(t.Context(), false); with != nil || without == nil {
			t.Errorf("%s: got %v if it is shared, and %v if not", dir, with, without)
		}
	}
}
