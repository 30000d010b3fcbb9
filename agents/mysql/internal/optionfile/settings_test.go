package optionfile

import (
	"strings"
	"testing"

	"systole/agents/mysql/internal/dialect"
)

func FuzzSettings(f *testing.F) {
	f.Add("mysqld would have been started with the following arguments:\n--binlog_do_db=a b --loose-skip-x \n")
	f.Add(`{"Version":2,"mysql_dynamic_variables":{"sync_binlog":{"Value":"0"}}}`)
	f.Add("mysqld  Ver 8.4.2 for Linux")
	f.Fuzz(func(t *testing.T, text string) {
		s := Settings{}
		s.AddArgs(SplitDefaults(text))
		s.AddArgs(JoinValues(strings.Fields(text)))
		_ = s.AddPersisted([]byte(text))
		d, _, _ := dialect.ParseVersion(text)
		if s.AddArgs([]string{"--binlog_do_db=x"}); s.Check(d, Always) == nil {
			t.Errorf("%q hides a filter that comes after it", text)
		}
	})
}
