package pagecheck

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/agents/support/nofollow"
	"systole/resources"
)

// This file distinguishes a lasting outage from a passing error, and from a WordPress update.

// updateWithin is how long WordPress may close the site for an update of its own. Writing all its files to a mirror takes minutes.
const updateWithin = 5 * time.Minute

// ConfirmOutage returns the result of a check, but lets it count as an outage only if two monitors in a row have seen it.
func (s Site) ConfirmOutage(server hangcheck.Server, checkErr error) error {
	switch {
	case ocferr.Impact(checkErr) != resources.ImpactOutage:
		forgetOutage(server)
		return checkErr
	case s.updating(time.Now()):
		return nil
	case server.Dir == "", wasDown(server):
		return checkErr
	}
	if errors.Join(os.MkdirAll(server.Dir, 0o755), os.WriteFile(downMark(server), nil, 0o600)) != nil {
		return checkErr // without the marker file no monitor could confirm the outage, so report it now
	}
	return ocferr.WithImpact("", checkErr) // seen for the first time: report the error, but not yet as an outage
}

// Forget drops what earlier monitors have seen.
func Forget(server hangcheck.Server) {
	_ = os.Remove(servedMark(server)) // there may be none
	forgetOutage(server)
}

func forgetOutage(server hangcheck.Server) {
	if wasDown(server) {
		_ = os.Remove(downMark(server)) // at worst, the next outage counts at once
	}
}

func downMark(server hangcheck.Server) string {
	return filepath.Join(server.Dir, "visitor-"+filepath.Base(server.Op.Resource)+".down")
}

func wasDown(server hangcheck.Server) bool { return Has(server.Dir, filepath.Base(downMark(server))) }

func (s Site) isWordPress() bool { return Has(s.Docroot, "wp-load.php") }

// Has reports whether a directory has an entry of that name. It returns false if dir is "".
func Has(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return dir != "" && err == nil
}

// maintenanceFile makes WordPress answer every request with status 503 and Retry-After.
const maintenanceFile = ".maintenance"

// updating reports whether WordPress has recently closed the site for an update, with its maintenanceFile.
func (s Site) updating(now time.Time) bool {
	if !s.isWordPress() {
		return false
	}
	text, _ := nofollow.ReadFile(filepath.Join(s.Docroot, maintenanceFile)) // there is usually none
	var began int64
	_, err := fmt.Sscanf(string(text), "<?php $upgrading = %d;", &began)
	return err == nil && now.Sub(time.Unix(began, 0)).Abs() < updateWithin
}
