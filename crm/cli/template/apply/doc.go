// Package apply is the level `crm template`: it inspects the cluster, asks, shows a plan, and carries out --apply,
// --update and --remove on this machine. crm/cli/template decides what a site is and which steps it takes.
// Nothing is changed before the plan has been agreed to.
package apply
