// Package session talks SQL to one server, in either dialect.
//
// Packages dbserver and peer open a [Session], and whoever has asked for it closes it. It decides nothing about roles.
// It must never depend on the site's session defaults, or add a whole statement to an error, since that may hold a
// password.
package session
