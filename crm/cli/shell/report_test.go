package shell

import (
	"strings"
	"testing"
	"time"

	"systole/crm/config/clitext"
)

// report -f is the beginning if it is a time, and else the file.
func TestReportWords(t *testing.T) {
	for args, want := range map[string]string{
		"-f 0:00": "0:00||", "-f 2pm -t 3pm night": "2pm|3pm|night.tar.gz", "-f out.tar.gz": "||out.tar.gz", "-f at-12:00.tar.gz": "||at-12:00.tar.gz",
		"--from 1:00 -f today": "1:00||today", "--file today": "||today", "-f 25:00": "25:00||", "-f soon night.tar.gz": "soon||night.tar.gz", "--file a b": "refused",
		"-f 12H": "12H||", "-f 27.12.2026": "27.12.2026||", "-f ago": "ago||", "-f chicago": "||chicago", "-f 2026-report": "||2026-report",
	} {
		sh := &Shell{root: tree(), Now: time.Now}
		c, err := leaves(sh.root)["report"].parse(sh, clitext.Statement{}, strings.Fields(args))
		if err != nil {
			t.Fatalf("%s: %v", args, err)
		}
		got := "refused"
		if c.resolveReportArgs() == nil {
			got = c.Flags.Lookup("from").Value.String() + "|" + c.Flags.Lookup("to").Value.String() + "|" + c.Flags.Lookup("file").Value.String()
		}
		if got != want {
			t.Errorf("report %s: from, to and file are %s, want %s", args, got, want)
		}
	}
}

func TestEndLaterToday(t *testing.T) {
	noon := time.Date(2026, 3, 9, 12, 0, 0, 0, time.Local)
	for args, want := range map[string]string{
		"--from 0:00 -t 23:59": "03-09 23:59", "--from 22:00 -t 23:00": "03-08 23:00", "--from 11:00 -t 10:00": "refused", "--from=-1h --to=-2h": "refused",
	} {
		sh := &Shell{root: tree(), Now: func() time.Time { return noon }}
		c, err := leaves(sh.root)["report"].parse(sh, clitext.Statement{}, strings.Fields(args))
		if err != nil {
			t.Fatalf("%s: %v", args, err)
		}
		got := "refused"
		if _, until, err := c.timeRange("from", "to"); err == nil {
			got = until.Format("01-02 15:04")
		}
		if got != want {
			t.Errorf("report %s ends at %s, want %s", args, got, want)
		}
	}
}
