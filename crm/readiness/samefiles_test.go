package readiness

import (
	"strings"
	"testing"
)

func TestNamedFiles(t *testing.T) {
	for config, want := range map[string]string{
		"systemd:haproxy\nclone all p":                                                               "/etc/haproxy",
		"systemd:shop.service":                                                                       "/etc/systemd/system/shop.service /etc/systemd/system/shop.service.d",
		"ocf:heartbeat:nginx params configfile=/etc/nginx/nginx.conf":                                "/etc/nginx",
		"ocf:systole:nginx params configfile=/opt/n.conf meta same-files=/etc/ssl":                   "/etc/ssl /opt/n.conf",
		"ocf:systole:nginx\ngroup g p meta same-files=/etc/nginx":                                    "/etc/nginx",
		"ocf:systole:nginx\ngroup g p meta same-files=\"only /etc/ssl\"":                             "/etc/ssl",
		"ocf:systole:nginx params 2: rule #uname eq b configfile=/opt/b params 1: configfile=/opt/a": "",
		"ocf:systole:mysql\nclone all p meta promotable=true":                                        "",
		"ocf:systole:ipvs params config=/etc/lvs\nclone all p":                                       "/etc/lvs",
		"ocf:systole:ipvs":  "",
		"ocf:systole:httpd": "",
	} {
		var got []string
		for _, l := range running(t, "primitive p "+config, "").FileLists() {
			got = append(got, l.Patterns...)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", config, got, want)
		}
	}
}
