package readiness

import (
	"slices"
	"testing"
)

const servedData = `primitive files ocf:systole:Filesystem
primitive app systemd:gitea
primitive web systemd:nginx
primitive php systemd:php8.2-fpm
primitive cache systemd:redis
primitive replica systemd:mariadb
clone replicas replica meta promotable=true
order stored Mandatory: files replicas
group site files app web php
location home site 100: b
`

func TestWhichServersGetAReleaseBan(t *testing.T) {
	c := running(t, servedData, "")
	for id, want := range map[string]bool{"app": true, "web": false, "php": false, "cache": false, "replica": false, "gone": false} {
		if ban := c.ReleaseBan(id, "a", "why"); (ban != nil) != want || want && ban.Get("rsc") != "site" {
			t.Errorf("%s: got %v", id, ban)
		}
	}
}

func TestBannedNodeKeepsComparing(t *testing.T) {
	const ban = "location cli-ban-older-release-app-on-a site -inf: a\n"
	comparesWithB := func(task Task) bool { return task.Key == Key{Versions, "app"} && task.Peer == "b" }
	c := running(t, servedData+ban, "")
	compares := slices.ContainsFunc(WithVersions(c.Tasks("a")), comparesWithB)
	if !c.HasReleaseBan("app", "a") || !compares || c.StoppedBanTasks("a") != nil {
		t.Errorf("while it runs: %+v", c.Tasks("a"))
	}
	c = running(t, servedData+ban+"rsc_defaults target-role=Stopped", "")
	if !slices.ContainsFunc(c.StoppedBanTasks("a"), comparesWithB) || c.StoppedBanTasks("c") != nil {
		t.Errorf("while it is stopped: %+v", c.StoppedBanTasks("a"))
	}
}
