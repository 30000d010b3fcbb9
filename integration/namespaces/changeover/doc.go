// Package changeover has only tests of the way from keepalived to the cluster and back. They run the commands of
// docs/migrating.md as they stand, beside the real keepalived, while a client asks for a page and the owners
// of the addresses are watched. They are part of make long.
package changeover
