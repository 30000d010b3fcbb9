package inspect

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"systole/agents/internal/routinecheck"
	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/timing"
	"systole/agents/support/nofollow"
)

// This file notices that MariaDB runs on the data of another release. The distribution's unit would run mariadb-upgrade, but the
// cluster does not use that unit. MySQL upgrades its data by itself.

// releaseFiles returns the files in which MariaDB records the version of the data: the name since 11.0, then the older one.
func (n inspector) releaseFiles() []string {
	return []string{filepath.Join(n.server.DataDir, "mariadb_upgrade_info"),
		filepath.Join(n.server.DataDir, "mysql_upgrade_info")}
}

// checkDataRelease warns if the running MariaDB and its data differ in their major or minor version.
func (n inspector) checkDataRelease(ctx context.Context) error {
	files := n.releaseFiles()
	i := slices.IndexFunc(files, disk.Exists)
	if i < 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timing.WarningTimeout)
	defer cancel()
	c := n.server.Connect()
	defer c.Close()
	recorded, err1 := nofollow.ReadFile(files[i])
	running, err2 := c.Rows(ctx, "SELECT VERSION() AS version FROM DUAL WHERE VERSION() LIKE '%MariaDB%'")
	switch {
	case err1 != nil, err2 != nil:
		return routinecheck.ErrUnknown
	case len(running) == 0:
		return nil
	}
	return n.compareReleases(string(recorded), running[0]["version"])
}

func (n inspector) compareReleases(recorded, running string) error {
	var data, program [2]int // major and minor version
	_, err1 := fmt.Sscanf(recorded, "%d.%d", &data[0], &data[1])
	_, err2 := fmt.Sscanf(running, "%d.%d", &program[0], &program[1])
	if err1 != nil || err2 != nil || data == program {
		return nil
	}
	skew := fmt.Sprintf("MariaDB %d.%d runs on the data of %d.%d", program[0], program[1], data[0], data[1])
	if slices.Compare(data[:], program[:]) > 0 {
		return fmt.Errorf("%s, and may damage it; move the database to an upgraded node, and upgrade this one", skew)
	}
	return fmt.Errorf("%s; on this node, run \"mariadb-upgrade --socket=%s\"", skew, n.server.Socket)
}
