// Package lvscmd is the level `crm lvs`: this node's IPVS table, the state of the directors, and the weights of nodes.
package lvscmd
