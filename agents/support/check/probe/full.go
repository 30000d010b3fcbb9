package probe

import (
	"errors"

	"github.com/go-sql-driver/mysql"
	"github.com/lib/pq"
)

// This file recognises a database that works, but takes no more clients.

// The error codes for "too many connections".
const (
	mysqlTooManyConnections = 1040
	pgsqlTooManyConnections = "53300"
)

// fullError marks such an error in the reply to a probe without a login.
type fullError struct{ error }

// IsFull reports whether an error of [Once] or [Here] says that the server has no room for another client.
func IsFull(err error) bool {
	if refusal, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return refusal.Number == mysqlTooManyConnections
	}
	if refusal, ok := errors.AsType[*pq.Error](err); ok {
		return refusal.Code == pgsqlTooManyConnections
	}
	_, full := errors.AsType[fullError](err)
	return full
}
