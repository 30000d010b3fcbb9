package resources

import (
	"path"
	"slices"
)

// This file has the names that the agent ocf:systole:jobs shares with the search for scheduled jobs.

// AccountJobs stands for the crontabs of a service's accounts, in a list of jobs.
const AccountJobs = "accounts"

// CrontabDirs have the users' crontabs on Debian, SUSE and Red Hat.
var CrontabDirs = []string{"/var/spool/cron/crontabs", "/var/spool/cron/tabs", "/var/spool/cron"}

// CrontabUser returns the user whose crontab a file is; "" for any other file.
func CrontabUser(file string) string {
	if slices.Contains(CrontabDirs, path.Dir(file)) {
		return path.Base(file)
	}
	return ""
}

// IsTimer reports whether a name is that of a systemd timer.
func IsTimer(name string) bool { return path.Ext(name) == ".timer" && !path.IsAbs(name) }
