package website

import (
	"slices"
	"strings"
	"testing"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

const backups = "/var/backups/site"

// The timer runs through ten days with a dead standby, a full disk and a failover. Each day leaves its number in the site, so an archive
// says from which day it is.
func TestTenDaysOfBackups(t *testing.T) {
	if !wanted {
		t.Skip("a long test: make long runs it")
	}
	s := begin(t)
	s.apply("apache", "app=own")
	first := s.active()
	second := nscluster.Other(s.Nodes, first)
	s.sh(first, `echo '<?php echo "shop";' > /srv/site/www/index.php; mkdir -p `+backups+`; mount -t tmpfs -o size=64m backups `+backups)

	for _, day := range []string{"1", "2", "3"} {
		s.passDay(first, day)
	}
	s.keeps(first, "1 2 3")

	t.Log("the standby is dead")
	s.sh(first, "crm configure property systole-site-backup: site-backup-saved=2020-01-01T00:00:00Z; until crm health | grep 'backup is overdue'; do sleep .2; done")
	second.PowerCut()
	s.sh(first, "until crm cluster status | grep -i 'pair: wait'; do sleep .2; done")
	for _, day := range []string{"4", "5"} {
		s.passDay(first, day)
	}
	s.keeps(first, "1 2 3 4 5")
	s.sh(first, "while crm health | grep backup; do sleep .2; done")

	t.Log("the disk is full too")
	s.sh(first, "fallocate -l 33M "+backups+"/log")
	s.passDay(first, "6")
	s.keeps(first, "1 2 3 4 5")
	s.sh(first, "until crm health | grep 'backup has failed'; do sleep .2; done")
	s.sh(first, "rm "+backups+"/log; crm site schedule --now; while crm health | grep backup; do sleep .2; done")

	t.Log("the standby is back")
	s.must(s.Boot(second), s.AwaitOnline(t.Context()))
	s.sh(first, "until crm health; do sleep 1; done")
	for _, day := range []string{"7", "8"} {
		s.passDay(first, day)
	}
	s.sh(first, "for i in 1 2 3 4; do sleep 1; crm site schedule --now; done")
	s.keeps(first, "2 3 4 5 6 7 8")
	s.says(first, `ln -sf $(command -v crm) /tmp/cibadmin; version=$(/tmp/cibadmin --query | sed -n '1s/.* epoch="\([0-9]*\)".*/0.\1/p')
		crm site schedule `+backups+` --keep 9 >/dev/null; crm configure rollback $version; sleep 1; crm site schedule `+backups, "keeps the last 9 days")
	s.says(second, "crm site schedule --if-due; echo nothing to do", "nothing to do")

	t.Log("the standby takes over, and does not wait for the night")
	first.PowerCut()
	s.sh(second, `until crm status | grep UNCLEAN; do sleep .2; done
		ln -sf $(command -v crm) /tmp/stonith_admin; /tmp/stonith_admin --confirm `+first.Name)
	s.sh(second, "until test -e /run/systole-website/app; do sleep .2; done; crm site schedule --if-due")
	s.keeps(second, "8")
	for _, day := range []string{"9", "10"} {
		s.passDay(second, day)
	}
	s.keeps(second, "8 9 10")
	s.sh(second, "while crm health | grep backup; do sleep .2; done")
}

// passDay makes a node's archives a day older, and then runs its timer for some time. At most one run may do any work.
func (s *site) passDay(n *netlab.Node, day string) {
	s.Helper()
	output := s.sh(n, `echo `+day+` > /srv/site/day
		for archive in $(ls `+backups+` | grep ^site-); do
			date=$(echo $archive | cut -d- -f2)
			mv `+backups+`/$archive `+backups+`/site-$(date -d "$date -1 day" +%Y%m%d)-${archive##*-}
		done
		for tick in 1 2 3; do sleep 1; crm site schedule --if-due 2>&1 || true; done`)
	if strings.Count(output, backups) != 1 {
		s.Errorf("on day %s, the timer should have tried once:\n%s", day, output)
	}
}

// keeps checks of which days a node has a backup.
func (s *site) keeps(n *netlab.Node, want string) {
	s.Helper()
	days := strings.Fields(s.sh(n, "for archive in "+backups+"/site-*; do tar -xOf $archive day; done"))
	if got := strings.Join(slices.Compact(days), " "); got != want {
		s.Fatalf("SAFETY: %s has backups of the days %s, want %s", n.Name, got, want)
	}
}
