package mysql

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"systole/agents/internal/upkeep"
	"systole/agents/nofollow"
)

// This file notices that MariaDB runs on the data of another release. The distribution's unit would run mariadb-upgrade, but the
// cluster does not use that unit. MySQL upgrades its data by itself.

// releaseFiles are where mariadb-install-db and mariadb-upgrade record their version: since 11.0, and before.
func (s server) releaseFiles() []string {
	return []string{filepath.Join(s.datadir, "mariadb_upgrade_info"), filepath.Join(s.datadir, "mysql_upgrade_info")}
}

func (s server) checkDataRelease(ctx context.Context) error {
	files := s.releaseFiles()
	i := slices.IndexFunc(files, exists)
	if i < 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, glanceWithin)
	defer cancel()
	c := s.local()
	defer c.Close()
	recorded, err1 := nofollow.ReadFile(files[i])
	running, err2 := c.rows(ctx, "SELECT VERSION() AS version FROM DUAL WHERE VERSION() LIKE '%MariaDB%'")
	switch {
	case err1 != nil, err2 != nil:
		return upkeep.ErrUnknown
	case len(running) == 0:
		return nil
	}
	return s.compareReleases(string(recorded), running[0]["version"])
}

func (s server) compareReleases(recorded, running string) error {
	var data, program [2]int
	_, err1 := fmt.Sscanf(recorded, "%d.%d", &data[0], &data[1])
	_, err2 := fmt.Sscanf(running, "%d.%d", &program[0], &program[1])
	if err1 != nil || err2 != nil || data == program {
		return nil
	}
	skew := fmt.Sprintf("MariaDB %d.%d runs on the data of %d.%d", program[0], program[1], data[0], data[1])
	if slices.Compare(data[:], program[:]) > 0 {
		return fmt.Errorf("%s, and may damage it; move the database to an upgraded node, and upgrade this one", skew)
	}
	return fmt.Errorf("%s; on this node, run \"mariadb-upgrade --socket=%s\"", skew, s.socket)
}
