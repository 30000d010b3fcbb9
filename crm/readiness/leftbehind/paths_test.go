package leftbehind

import "testing"

func TestOldCopiesAreNoData(t *testing.T) {
	for file, isData := range map[string]bool{
		"/var/lib/postgresql/15/main/base/1":           true,
		"/var/lib/postgresql.before-pg/15/main/base/1": false,
		"/srv/shop.before-app.~1~/orders":              false,
		"/var/lib/mysql.standby-db/ibdata1":            false,
		"/srv/shop/orders.before-import":               true,
	} {
		if MayBeData(file) != isData {
			t.Errorf("MayBeData(%q) is not %v", file, isData)
		}
	}
}
