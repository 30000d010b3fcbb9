// Package templatecmd implements the commands of crm template. It inspects the cluster, prompts for values, shows the plan,
// and carries out --apply, --update or --remove on this machine. Package template computes the plan. Nothing is changed
// before the user has confirmed it.
package templatecmd
