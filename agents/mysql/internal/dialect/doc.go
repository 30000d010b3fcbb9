// Package dialect has the statements, names and limits that differ between MariaDB and MySQL.
//
// Every package that writes SQL looks them up here. Its tables must never be changed at run time.
package dialect
