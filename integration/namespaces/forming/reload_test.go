package forming

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"systole/integration/namespaces/netlab"
	"systole/integration/namespaces/nscluster"
)

// refusedReloads asks for reloads that cannot work. The daemon must go on, and still reload when all is well.
func (l *life) refusedReloads(n *netlab.Node) {
	since := time.Now()
	conf, program := filepath.Join(n.Dir, "systole.conf"), filepath.Join(n.Dir, "bin", "systoled")
	good, err := os.ReadFile(conf)
	l.must(err)
	for setting, words := range map[string]string{
		"watchdog = /dev/null":    "watchdog /dev/null",
		"metrics = 0.0.0.0:7737":  "the same port",
		"advertise = 10.77.0.250": "not on any interface",
		"run-dir = " + n.Dir:      "run-dir",
	} {
		l.must(os.WriteFile(conf, []byte(string(good)+setting+"\n"), 0o600))
		if err := l.c.Reload(l.Context(), n); err == nil || !strings.Contains(err.Error(), words) {
			l.Errorf("reload with %s: %v, want %q", setting, err, words)
		}
	}
	l.must(os.WriteFile(conf, good, 0o600))

	l.must(os.Remove(program))
	l.must(os.WriteFile(program, []byte("\x7fELF, and the disk was full"), 0o755))
	l.must(l.c.SignalDaemon(n, syscall.SIGHUP))
	l.await(n, "the broken program is refused", func(status) bool {
		why, _ := os.ReadFile(filepath.Join(n.Dir, "run", "reload"))
		return strings.Contains(string(why), "cannot run")
	})
	if started := l.c.CountSince(since, "node started")[0]; started > 0 {
		l.Errorf("%d daemons were started", started)
	}
	l.must(l.c.Upgrade(l.Context(), n, nscluster.Bin()))
}

// aloneAtOnce reloads and stops the daemon of a node that has no majority. Neither may wait for a DC.
func (l *life) aloneAtOnce(n *netlab.Node) {
	began := time.Now()
	l.must(l.c.Reload(l.Context(), n))
	l.must(l.c.SignalDaemon(n, syscall.SIGTERM))
	l.ended(n)
	if took := time.Since(began); took >= 10*calm {
		l.Errorf("reload and stop without a majority took %v", took)
	}
}

func (l *life) must(errs ...error) {
	l.Helper()
	if err := errors.Join(errs...); err != nil {
		l.Fatalf("%v\n%s", err, l.logs())
	}
}
