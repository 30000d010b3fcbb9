// Package clustercmd is the level `crm cluster`: forming a cluster, its members, links and keys, fencing, drills and
// backups. It reads the options and asks the questions; the packages in crm/service do the work.
package clustercmd
