package datastep

import (
	"io"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestPostfixSettingsAreReplacedInOneStep(t *testing.T) {
	for name, c := range map[string]struct {
		file, link string // the real file, and the target of main.cf if that is a link
		isAbsolute bool
	}{
		"regular file":        {file: "/etc/postfix/main.cf"},
		"link to a neighbour": {file: "/etc/postfix/real.cf", link: "real.cf"},
		"link to the parent":  {file: "/etc/real.cf", link: "../real.cf"},
		"absolute link":       {file: "/srv/real.cf", link: "/srv/real.cf", isAbsolute: true},
		"absolute link back":  {file: "/etc/postfix/real.cf", link: "/etc/postfix/real.cf", isAbsolute: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newStandby(t, "/etc/postfix", "/var/spool/postfix")
			settings, file := m.dirs[0], m.root+c.file
			m.write(file, "old")
			must(t, os.MkdirAll(settings, 0o755), os.Chown(file, 12, 34), os.Chmod(file, 0o660))
			if c.isAbsolute {
				c.link = m.root + c.link
			}
			if c.link != "" {
				must(t, os.Symlink(c.link, settings+"/main.cf"))
			}
			before, err := os.Open(file)
			must(t, err)
			defer before.Close()

			// The service runs here, so the cluster's settings hide the machine's own.
			must(t, unix.Mount("tmpfs", settings, "tmpfs", 0, ""))
			m.write(settings+"/main.cf", "live")
			m.write(settings+"/real.cf", "live")
			err = m.do(m.setAside())
			live := m.read(settings+"/main.cf") + " " + m.read(settings+"/real.cf")
			must(t, unix.Unmount(settings, 0), err)

			if live != "live live" {
				t.Errorf("the cluster's settings have become %q", live)
			}
			if text, _ := io.ReadAll(before); string(text) != "old" {
				t.Errorf("the file was rewritten in place, to %q", text)
			}
			if text := m.read(file); text != "old"+refusesMail {
				t.Errorf("the file has %q", text)
			}
			if link, _ := os.Readlink(settings + "/main.cf"); link != c.link {
				t.Errorf("main.cf leads to %q, want %q", link, c.link)
			}
			var stat unix.Stat_t
			must(t, unix.Stat(file, &stat))
			if stat.Uid != 12 || stat.Gid != 34 || stat.Mode&0o777 != 0o660 {
				t.Errorf("the file has the owner %d:%d and the mode %o", stat.Uid, stat.Gid, stat.Mode)
			}
		})
	}
}
