package template

// BackupTimer makes the backups that crm site schedule asks for. Sites have it from the third edition on.
const BackupTimer = "/etc/systemd/system/systole-site-backup.timer"

func backupFiles(v values) []siteFile {
	if v["edition"] == secondEdition {
		return nil
	}
	return []siteFile{
		{name: "backup.service", path: "/etc/systemd/system/systole-site-backup.service"},
		{name: "backup.timer", path: BackupTimer},
	}
}
