package session

import (
	"context"
	sqldriver "database/sql/driver"
)

// This file sets the agent's own session variables, so that the server's configured defaults cannot change what its statements
// do.

// ownDefaults are run on each new connection. The dialect may not be known yet, so executable comments hold what only some
// servers understand: MySQL skips /*M! */, and MariaDB skips /*!NNNNN */ with a version of 5.7 or later.
var ownDefaults = []string{
	"SET NAMES utf8mb4 COLLATE utf8mb4_general_ci" + // the server may ignore the handshake
		", sql_mode='STRICT_TRANS_TABLES' /*M! ',NO_AUTO_CREATE_USER' */" + // Quote relies on backslashes
		", autocommit=1, completion_type=0" +
		", sql_select_limit=18446744073709551615, sql_big_selects=1, sql_safe_updates=0, group_concat_max_len=1048576" +
		", wait_timeout=28800" + // contexts bound the agent's work
		" /*!50708 , max_execution_time=0 */ /*M!100101 , max_statement_time=0, old_passwords=0 */" +
		" /*M!100303 , idle_transaction_timeout=0, idle_readonly_transaction_timeout=0 */",
	// Only this level works with every binlog_format. The names of the variables differ between versions.
	"SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ /*!50605 , READ WRITE */",
}

// withOwnDefaults is a login that is followed by ownDefaults.
type withOwnDefaults struct{ sqldriver.Connector }

func (w withOwnDefaults) Connect(ctx context.Context) (sqldriver.Conn, error) {
	conn, err := w.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	for _, statement := range ownDefaults {
		if _, err := conn.(sqldriver.ExecerContext).ExecContext(ctx, statement, nil); err != nil {
			conn.Close()
			return nil, err
		}
	}
	return conn, nil
}
