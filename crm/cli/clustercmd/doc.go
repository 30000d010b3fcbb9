// Package clustercmd implements "crm cluster": forming a cluster, its members, links and keys, fencing, drills and
// backups. It parses the options and prompts the user; the packages in crm/service do the work.
package clustercmd
