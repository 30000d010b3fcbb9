package optionfile

import (
	"testing"
)

func TestWhenSyncBinlogMatters(t *testing.T) {
	for _, c := range []struct {
		logBin, flush string
		warns         bool
	}{{"OFF", "1", false}, {"ON", "1", true}, {"ON", "3", false}} {
		err := FragileSettings(map[string]string{"sync_binlog": "0", "log_bin": c.logBin, "innodb_flush_log_at_trx_commit": c.flush}, nil, "my.cnf")
		if (err != nil) != c.warns {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
