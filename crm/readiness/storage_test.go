package readiness

import (
	"fmt"
	"strings"
	"testing"
)

func TestWhoseAccountsAreCompared(t *testing.T) {
	const service = `node a attributes service-web=origin
primitive web-data ocf:systole:Filesystem params directory=/srv/systole/web
primitive web-dir-www ocf:systole:Filesystem params directory=/var/www
primitive web-dir-share ocf:systole:Filesystem params directory=/srv/share
primitive web-export ocf:systole:exportfs params directory=/srv/share
group web web-data web-dir-www web-dir-share web-export`
	for config, want := range map[string]string{
		service: "whole [/var/www] on a; numbers [/srv/share] on a",
		service + ` meta same-files="except /etc/passwd"`: "numbers [/srv/systole/web] on a; " +
			"numbers [/var/www] on a; numbers [/srv/share] on a",
		service + " meta target-role=Stopped":                       "",
		"primitive fs ocf:systole:Filesystem params directory=/srv": "numbers [/srv] on a",
	} {
		var got []string
		for _, task := range running(t, config, "").Tasks("b") {
			for _, s := range task.Accounts {
				how := map[bool]string{false: "whole", true: "numbers"}[s.NumbersOnly]
				got = append(got, fmt.Sprint(how, " ", s.Dirs, " on ", s.Holder))
			}
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s:\ngot %q, want %q", config, got, want)
		}
	}
}
