package mounts

import (
	"strings"
	"testing"
)

func TestAliases(t *testing.T) {
	table, err := Parse(`1 0 0:30 /@ / rw - btrfs /dev/sda1 rw
2 1 0:30 / /mnt/top rw - btrfs /dev/sda1 rw
3 1 8:17 / /data rw - ext4 /dev/sdb1 rw
4 1 8:17 /pg /var/lib/postgresql rw - ext4 /dev/sdb1 rw
5 4 147:1 /var/lib/postgresql /var/lib/postgresql rw - ext4 /dev/drbd1 rw
6 1 0:40 / /opt rw - overlay overlay rw,lowerdir=/ro,upperdir=/data/new\040files,workdir=/data/work
7 1 8:17 /shop/uploads /jail/uploads rw - ext4 /dev/sdb1 rw
`)
	if err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{
		"/etc/postgresql":        "/mnt/top/@/etc/postgresql",
		"/var/lib/postgresql/15": "/data/pg/15, /mnt/top/@/var/lib/postgresql/15",
		"/opt/app":               "/data/new files/app, /mnt/top/@/opt/app",
		"/data/shop":             "/jail/uploads, /mnt/top/@/data/shop",
		"/data/pgx":              "/mnt/top/@/data/pgx",
	} {
		if got := strings.Join(table.Aliases(dir), ", "); got != want {
			t.Errorf("%s: got %s, want %s", dir, got, want)
		}
	}
}
