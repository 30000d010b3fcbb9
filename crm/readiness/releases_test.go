package readiness

import "testing"

// A socket has no release, so it must not keep a failed move of its server from being undone.
func TestSocketBesideItsServerOwnsNoData(t *testing.T) {
	c := running(t, `primitive socket systemd:mariadb.socket
primitive server systemd:mariadb
primitive alone systemd:mysql.socket
group db socket server`, "")
	for id, want := range map[string]bool{"socket": false, "server": true, "alone": true} {
		if got := c.OwnsData(id); got != want {
			t.Errorf("%s: got %v", id, got)
		}
	}
}
