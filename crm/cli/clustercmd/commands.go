package clustercmd

import (
	"github.com/spf13/pflag"

	"systole/crm/cli/shell"
)

// Commands returns the subcommands of "crm cluster".
func Commands() []*shell.Command {
	restoreFlags := func(fs *pflag.FlagSet) {
		keyFileFlag(fs)
		fs.Bool("no-secrets", false, "do not restore the secrets from the backup")
		bindFlag(fs)
		fs.String("node", "", "name of this node")
	}
	return append(systoledCommands(), []*shell.Command{
		{Name: "init", Args: "[--name NAME] [--bind ADDR]… [--start]", Short: "Create a new cluster on this machine", Flags: initFlags, Run: clusterInit, Example: "crm cluster init --name prod"},
		{Name: "token", Short: "Create a single-use token that lets one machine join", Flags: tokenFlags, Run: clusterToken},
		{Name: "join", Args: "HOST [--token-file FILE] [--start]", Short: "Join the cluster that HOST belongs to", Max: 1, Flags: joinFlags, Run: clusterJoin,
			Long: "First create a token by running crm cluster token on a node of that cluster. The join command then prompts for the token, or reads it from standard input or a file, so the token never appears on the command line. " +
				"The command first tests whether the cluster can reach this machine; crm -F skips the test. On a node of that cluster, the command changes nothing.", Example: "crm cluster join 192.0.2.11"},
		formCommand(),
		{Name: "leave", Short: "Remove this node from the cluster, and delete its keys", Run: clusterLeave},
		{Name: "remove", Args: "NODE", Short: "Remove another node from the cluster", Max: 1, Flags: removeFlags, Run: clusterRemove, Complete: shell.Nodes},
		{Name: "status", Aliases: []string{"st"}, Short: "Show the cluster's members and their state", Shows: shell.ShowsSeparately(showClusterStatus, clusterStatus)},
		{Name: "link", Args: "list | add [NODE=]ADDRESS… | remove [NODE=]ADDRESS…", Short: "Show, add or remove the links between the nodes", Min: 1, Max: 1 + 32*4, Shows: shell.Shows(clusterLink, printLinks),
			Long: "An address without a node name applies to this node. The command refuses to remove a link if a node would be isolated as a result.", Example: "crm cluster link add a=10.1.0.1 b=10.1.0.2 c=10.1.0.3"},
		{Name: "address", Args: "[NODE=]ADDRESS[,ADDRESS…]…", Short: "Update the node addresses stored on this node, while systoled is stopped", Min: 1, Max: 32 * 4, Run: clusterAddress,
			Long: "The given addresses replace all previous addresses of the named nodes. An address without a node name applies to this node.", Example: "crm cluster address a=10.2.0.1 b=10.2.0.2 c=10.2.0.3"},
		{Name: "diff", Args: "[--from NODE] [--to NODE] [--resource RESOURCE | PATH…]", Short: "Show how files differ between the nodes", Max: -1,
			Flags: clusterDiffFlags, Shows: shell.Shows(clusterDiff, printFileComparisons),
			Long: "Without paths, the command compares the files that agents name, " +
				"and those that resources list in the meta attribute same-files. Only root may run it. " +
				"The exit status is 1 if files differ, and 69 if a node could not be compared."},
		{Name: "copy", Args: "[--from NODE] [--to NODE] [--force] [--yes] [--resource RESOURCE | PATH…]", Short: "Copy files to other nodes, keeping the old versions", Max: -1,
			Flags: clusterCopyFlags, Run: clusterCopy, Example: "crm cluster copy\ncrm cluster copy --from a --to b /etc/apache2",
			Long: "Without paths, the command copies the files that agents and units name, " +
				"and those that resources list in the meta attribute same-files. Only root may run it. " +
				"Files that the source does not have are removed. All that is replaced or removed is kept in /var/lib/systole/replaced on the target. " +
				"The target tests the new configuration and reloads what runs; if that breaks a resource, the copy is undone. " +
				"Without paths, the accounts that own a service's files are copied too. " +
				"The exit status is 107 if one is left out, because its number is taken or it was changed later on the target."},
		fencingCommand(),
		mirrorCommand(),
		{Name: "drill", Args: "[--fence] [--force] [--yes] [SERVICE]", Max: 1, Complete: shell.ByPosition(shell.Services, shell.Words()),
			Short: "Test a failover: move a service to its standby, check it, and move it back",
			Flags: clusterDrillFlags, Run: clusterDrill, NeedsJob: shell.Always,
			Example: "crm cluster drill mail\ncrm cluster drill\ncrm cluster drill --fence",
			Long: "Without a name, the services are tested one at a time, until one fails. " +
				"The command shows its plan and asks. Each move interrupts the service. Only root may run it. With --fence, run it on the standby. " +
				"The exit status is 1 if the drill fails, and 107 if the cluster is not ready for it."},
		{Name: "timing", Short: "Show the timings measured on this node, and the timeouts derived from detect-within (the failure detection time in systole.conf)", Shows: shell.Shows(clusterTiming, printTiming)},
		{Name: "rotate-keys", Short: "Replace the cluster key on all nodes", Flags: rotateFlags, Run: clusterRotate},
		{Name: "backup", Args: "[--key-file FILE] FILE", Short: "Write a backup archive", Min: 1, Max: 1, Flags: keyFileFlag, Run: clusterBackup,
			Long: "The archive contains the configuration and the event history. With --key-file, the archive also contains resource secrets and console accounts, encrypted with the passphrase or key in the key file; you need the same passphrase or key to restore them."},
		{Name: "restore", Args: "FILE", Short: "Create a cluster from a backup", Min: 1, Max: 1, Flags: restoreFlags, Run: clusterRestore},
		standaloneCommand(),
		{Name: "recover", Args: "--lost NODE…", Short: "Recover the cluster after a majority of its nodes is permanently lost", Flags: recoverFlags, Run: clusterRecover,
			Example: "crm cluster recover --lost b --lost c"},
	}...)
}
