// Package lvscmd implements crm lvs: this node's IPVS table, the directors' status, node weights, and the doctor.
package lvscmd
