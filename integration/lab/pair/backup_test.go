package pair

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/integration/lab"
	"systole/integration/lab/editor"
	releases "systole/integration/namespaces/nscluster"
	"systole/integration/waittest"
)

// gentlePace leaves the machine's one processor enough time for an upgrade and a backup.
var gentlePace = editor.Pace{Post: 8 * time.Second, Picture: 1, Comment: 4 * time.Second, Writers: 1, Visit: 2 * time.Second, Visitors: 1}

// TestOwnerLosesBothMachines updates a WordPress site of 1.4.0 while it is in use. Nobody has ever asked for a backup. Then both
// machines are lost, and the site is restored on a new pair.
func TestOwnerLosesBothMachines(t *testing.T) {
	needDebian(t)
	old, err := releases.Released(releases.Release140)
	if err != nil {
		t.Fatal(err)
	}
	m := newMachines(t, "apache2")
	m.DetectWithin = m.Lab.DetectWithin(3 * time.Second)
	m.newWordPressPair("; cp /outside" + old + "/* /usr/sbin/; cp /usr/sbin/crm /usr/sbin/systole-tools")
	active, standby := m.roles()
	m.run(active, `crm site schedule | grep 'No backups are scheduled'
		echo secret > /srv/site/www/key.pem; curl -fsS http://`+address.String()+`/key.pem
		echo 'Header set X-Owner me' > /etc/apache2/conf-enabled/mine.conf; crm cluster copy --yes`)

	diary := editor.NewDiary(editor.New("http://"+address.String(), editor.Account{User: "admin", Password: m.adminPassword()}, m.Lab.Long(time.Minute)))
	m.must(diary.Login(t.Context()))
	m.amongVisitors(diary, "the upgrade", func() {
		m.reloadOnto(releases.LastRelease, standby, active)
		for _, n := range []*lab.Node{standby, active} {
			m.run(n, "dpkg -i systole_*.deb")
			m.until(n, "cmp /proc/$(systemctl show --value -p MainPID systoled)/exe /usr/sbin/systoled")
			m.until(n, "crm_resource --wait")
		}
	})
	m.amongVisitors(diary, "the update", func() {
		output := m.run(active, "crm template lamp-pair --update --yes 2>&1")
		if !strings.Contains(output, "keeps the last 7 days in /var/backups/site") || strings.Contains(output, "WARNING") {
			t.Errorf("the update must say where the backups are, and warn of nothing:\n%s", output)
		}
		m.run(standby, "crm template lamp-pair --update --yes")
	})
	m.amongVisitors(diary, "the first backup", func() {
		for _, n := range m.Nodes { // as their timers do
			m.run(n, "systemctl is-active systole-site-backup.timer; systemctl start systole-site-backup")
		}
		m.run(active, "ls /var/backups/site/site-*.tar.gz")
	})
	m.run(active, "curl -sI http://"+address.String()+"/key.pem | grep 403")
	m.mirrorInSync()
	for _, n := range m.Nodes {
		m.run(n, "grep 'cs:Connected .*ds:UpToDate/UpToDate' /proc/drbd; drbdsetup show site | grep cram-hmac-alg")
	}
	m.run(standby, "drbdadm disconnect site; drbdadm connect site") // only a new connection uses the secret
	m.mirrorInSync()

	// This is the next night's backup, which has all that was written.
	const saved = "/lab/site.tar.gz"
	m.run(active, `mv /var/backups/site/* /var/backups/site/site-20200101-000000.tar.gz; systemctl start systole-site-backup
		ls /var/backups/site | wc -l | grep -x 2; cp "$(ls /var/backups/site/* | tail -n 1)" `+saved)
	for _, n := range m.Nodes {
		n.PowerCut()
		m.must(n.WithDisk(768))
	}

	m.newWordPressPair("")
	active, _ = m.roles()
	m.run(active, "crm site schedule | grep 'keeps the last 7 days in /var/backups/site'")
	output := m.run(active, "crm site restore --yes "+saved)
	for _, want := range []string{"/etc/apache2/conf-enabled/mine.conf (only in the backup)", "site is restored"} { // its first page may be slow enough for a warning
		if !strings.Contains(output, want) || strings.Contains(output, "be checked") {
			t.Errorf("want %q, and a proof of the storage, in:\n%s", want, output)
		}
	}
	m.must(diary.Login(t.Context()))
	m.must(diary.Verify(t.Context()))
	m.mirrorInSync() // this includes crm health
	posts, pictures, comments, _ := diary.Counts()
	t.Logf("the new pair has all %d articles, %d uploads and %d comments", posts, pictures, comments)
}

// newWordPressPair boots the machines with blank disks for the site, and follows the README. prepare is run on each before that.
func (m *machines) newWordPressPair(prepare string) {
	for _, n := range m.Nodes {
		m.blankDisk(n, 520)
	}
	m.boot("rm /usr/sbin/nginx" + offline + prepare)
	template := m.form()[0].Command + " --yes"
	m.run(m.a, template+" address="+address.String()+" archive="+m.archive())
	m.run(m.b, template) // 1.4.0 prepares only the machine on which it is typed
	m.mirrorInSync()
}

// amongVisitors does some work while people read and write. None of their requests may fail.
func (m *machines) amongVisitors(diary *editor.Diary, what string, work func()) {
	writing, rest := context.WithCancel(m.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer rest()
	writers.Go(func() { diary.Write(writing, gentlePace.Slower(m.Lab.Slowness())) })
	awaitPosts := func() {
		since := time.Now()
		if !waittest.Within(m.Lab.Long(2*time.Minute), 200*time.Millisecond, func() bool { return diary.Posts.Since(since) > 0 }) {
			m.Lab.GiveUp(m.T, "no articles are written: %v", diary.Refusals())
		}
	}
	began := time.Now()
	awaitPosts()
	work()
	awaitPosts()
	rest()
	writers.Wait()
	m.Logf("during %s, %d pages were read; the slowest took %.1f s", what, diary.Visits.Since(began), diary.LongestWait(began).Seconds())
	if err := errors.Join(diary.Refusals()...); err != nil {
		m.Lab.Missed(began, "requests have failed during %s:\n%v", what, err)
	}
}
