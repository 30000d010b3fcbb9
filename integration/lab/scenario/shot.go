package scenario

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

const (
	// shotsEnv is a directory for screenshots of the site, for its documentation.
	shotsEnv = "SYSTOLE_SHOTS"
	browser  = "chromium"
	shotIn   = 2 * time.Minute
)

// Shot makes a screenshot of the front page with a browser, if shotsEnv is set. It tests nothing and never fails the
// test.
func (s *Story) Shot(name string) {
	s.Helper()
	dir := os.Getenv(shotsEnv)
	if dir == "" {
		return
	}
	ctx, cancel := context.WithTimeout(s.Context(), shotIn)
	defer cancel()
	// With low priority, so that the nodes are not disturbed.
	c := exec.CommandContext(ctx, "nice", "-n", "15", browser, "--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--hide-scrollbars",
		"--user-data-dir="+s.TempDir(), "--window-size=800,560", "--screenshot="+filepath.Join(dir, name+".png"), "http://"+s.Address.String()+"/")
	if out, err := c.CombinedOutput(); err != nil {
		s.Logf("picture %s: %v: %.500s", name, err, out)
	}
}
