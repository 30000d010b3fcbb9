// Package templatecmd implements the commands of crm template. It inspects the cluster, prompts for values, shows one
// plan for all machines, and has each of them carry out its job. Package template computes the plan, and its DESIGN.md
// has the rules. Nothing is changed before the user has confirmed it.
//
// rollout.go is the command's side, and job.go that of a machine.
package templatecmd
