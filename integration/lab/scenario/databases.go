package scenario

import (
	"context"
	"errors"
	"fmt"
	"time"

	"systole/integration/lab"
)

// database checks the tables of the database on a machine, if one runs there, and prints a checksum of their content. If
// the check fails, it prints what the database is doing.
const database = `pidof mariadbd >/run/null || exit 0
check=$(timeout 60 mariadb-check -S /run/mysqld/site.sock --silent wordpress) && test -z "$check" ||
	{ echo "${check:+SAFETY}: $check" >&2; mariadb -S /run/mysqld/site.sock -t -e 'SHOW FULL PROCESSLIST; SHOW STATUS LIKE "Rpl_semi%"' >&2; exit 1; }
mariadb -S /run/mysqld/site.sock -N -e 'CHECKSUM TABLE wp_posts, wp_postmeta, wp_comments' wordpress`

// DatabasesSound checks the databases of machines with their own tools. Nobody writes any more, so all must have the
// same content as soon as the replication has caught up.
func DatabasesSound(ctx context.Context, nodes []*lab.Node) error {
	for {
		contents := map[string][]string{}
		for _, n := range nodes {
			out, err := n.Shell(ctx, database)
			if err != nil {
				return fmt.Errorf("database of %s: %w", n.Name, err)
			}
			if out != "" {
				contents[out] = append(contents[out], n.Name)
			}
		}
		if len(contents) == 1 {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("SAFETY: the databases differ: %v: %w", contents, context.Cause(ctx)), keepBinaryLogs(ctx, nodes...))
		case <-time.After(time.Second):
		}
	}
}
