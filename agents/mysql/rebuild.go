package mysql

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"systole/agents/internal/ocferr"
	"systole/agents/nofollow"
	"systole/resources"
)

// How an instance that cannot rejoin is rebuilt from a copy of the primary.

// needsRebuild says why this instance cannot rejoin, and which commands rebuild it.
func (r *replica) needsRebuild(why error, primary string) error {
	return ocferr.Errorf(resources.ErrPerm, "%w; %s", why, r.rebuilding(primary))
}

func (r *replica) rebuilding(primary string) string {
	return fmt.Sprintf("to rebuild the instance, run this on %s: mv -T %[2]s %[2]s.old && %s && chown -R %s:%s %[2]s && crm resource cleanup %[6]s",
		r.op.Node, r.datadir, fmt.Sprintf(rebuild[r.dialect], r.datadir, primary, r.socket), r.user, r.group, r.name())
}

// placeCopy tells a server that begins with a copy made by mariadb-backup where that ends. The copy
// has it in a file, of one name before MariaDB 11 and another since; its tables say where the
// server it was made of had been as a replica.
func (r *replica) placeCopy(ctx context.Context) error {
	files, err := filepath.Glob(filepath.Join(r.datadir, "*_binlog_info"))
	if err != nil || len(files) == 0 || r.dialect != mariaDB {
		return err
	}
	c := r.local()
	defer c.Close()
	if logged, err := c.word(ctx, "SELECT @@global.gtid_binlog_pos"); err != nil || logged != "" { // it has gone on since
		return err
	}
	text, err := nofollow.ReadFile(files[0])
	if err != nil {
		return err
	}
	fields := strings.Fields(string(text)) // file, offset, position
	end, err := ParsePosition(strings.Join(fields[min(2, len(fields)):], ""))
	if err != nil {
		return fmt.Errorf("%s: %w", files[0], err)
	}
	if err := c.exec(ctx, "SET GLOBAL gtid_slave_pos="+quote(end.String())); err != nil {
		return err
	}
	return os.Remove(files[0])
}
