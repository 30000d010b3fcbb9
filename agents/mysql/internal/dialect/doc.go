// Package dialect has the statements, names and limits that differ between MariaDB and MySQL.
//
// Every package that writes SQL takes them from here. Its tables must never be changed at run time.
package dialect
