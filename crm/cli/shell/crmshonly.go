package shell

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"systole/crm/api/exit"
)

// crmshAdvice says what to use instead of commands or options of crmsh (Pacemaker's shell) that crm does not have.
type crmshAdvice struct {
	after  string // the level or command before them, "" at the top
	words  string // commands or options, separated by blanks
	advice string // with commands in backticks
}

const (
	tryFailures = "test failure scenarios with `crm simulate` or `crm analyze failures`"
	beQuiet     = "send standard output to /dev/null"
)

// crmshOnly lists all such commands and options. Both the error messages and a page of the manual are generated from it.
var crmshOnly = []crmshAdvice{
	{"", "corosync", "Systole does not use Corosync: `crm cluster status` shows the members, `crm cluster link` shows the links, and the settings are in systole.conf"},
	{"", "script", "use `crm template`, which sets up a complete service"},
	{"", "cibstatus", tryFailures},
	{"", "assist", "write the rsc_template or the colocation with `crm configure edit`"},
	{"", "-n --no", "to answer no to every confirmation prompt, redirect standard input from /dev/null"},
	{"", "-H --history", "`crm history events` queries the running cluster; to examine a report, unpack the archive and read its files"},
	{"", "-o --opt", "use `crm options set` in an interactive session"},
	{"", "-X --scriptdir", "Systole has no profiles and no cluster scripts: omit the option"},
	{"cluster", "health", "use `crm health` and `crm verify`"},
	{"cluster", "crash_test", tryFailures + ", and test fencing with `crm node fence`"},
	{"cluster", "add", "run `crm cluster token` here, and `crm cluster join` on the new machine"},
	{"cluster", "rename", "a cluster cannot be renamed: its name is set once, with `crm cluster init --name`"},
	{"cluster", "geo_init geo_join geo_init_arbitrator geo-init geo-join geo-init-arbitrator", "booth is not supported: grant tickets with `crm site ticket`"},
	{"cluster init", "-i --interface -I --ipv6 -M --multi-heartbeats", "specify this node's address with `--bind`, once for each link"},
	{"cluster init", "-u --unicast -U --multicast", "nodes always use unicast: omit the option"},
	{"cluster init", "-N --nodes", "run `crm cluster join` on each of the other machines"},
	{"cluster init", "-s --sbd-device -S --enable-sbd -w --watchdog", "form the cluster first, then run crm cluster fencing setup sbd"},
	{"cluster init", "-A --admin-ip", "add the virtual IP afterwards with `crm template vip`"},
	{"cluster init", "--qnetd-hostname --qdevice-port --qdevice-algo --qdevice-tie-breaker --qdevice-tls --qdevice-heuristics --qdevice-heuristics-mode", "quorum devices are not supported: to add a third vote, run `crm cluster join --witness` on a third machine"},
	{"cluster init", "-o --ocfs2-device -C --cluster-lvm2 -m --mount-point", "OCFS2 and shared volume groups are not supported: use GFS2, or mount a local file system on one node at a time and export it with NFS"},
	{"cluster init", "--no-overwrite-sshkey", "no ssh key is generated: omit the option"},
	{"cluster init", "-q --quiet", beQuiet},
	{"cluster join", "-q --quiet", beQuiet},
	{"cluster remove", "-q --quiet", beQuiet},
	{"cluster remove", "--qdevice", "quorum devices are not supported: if the cluster has a witness (a node that runs no resources), remove it by name, like any other node"},
	{"cluster join", "-i --interface", "specify this node's address with `--bind`, once for each link"},
	{"cluster join", "-w --watchdog", "set watchdog in systole.conf"},
	{"configure", "cibstatus", tryFailures},
	{"configure", "graph", "`crm explain` shows a resource's dependencies; `crm_simulate --save-dotfile` draws a transition"},
	{"configure", "rsctest", "run the agent by hand: `crm_resource --force-start`, `--force-check` and `--force-stop`"},
	{"configure", "template assist", "use `crm template` to set up a complete service, or rsc_template to define a template for primitives"},
	{"configure", "validate-all validate_all", "use `crm_resource --validate --resource RESOURCE`, or `crm ra validate`"},
	{"history", "log latest info limit timeframe detail exclude refresh source session setnodes", "use `crm history events --since TIME`; `journalctl -u systoled` shows this node's log, and `crm report` collects the logs of all nodes"},
	{"history", "resource", "use `crm history events --resource RESOURCE`"},
	{"history", "node", "use `crm history events --node NODE`"},
	{"history", "transition transitions peinputs graph", "`crm history events` lists the transitions, and `crm explain RESOURCE --transition N` gives the reasons for transition N"},
	{"history", "show diff wdiff", "use `crm configure show @VERSION` and `crm configure diff VERSION`"},
	{"maintenance", "action", "run the agent by hand: `crm_resource --force-start`, `--force-check` and `--force-stop`"},
	{"options", "editor", "set the EDITOR environment variable"},
	{"options", "pager output colorscheme", "crm prints plain text: pipe it to a pager yourself"},
	{"options", "user skill-level", "access is controlled by roles: `crm configure role` and `crm configure acl_target`"},
	{"options", "check-frequency check-mode", "every commit is checked; `crm -F` commits despite errors"},
	{"options", "add-quotes manage-children save reset", "the only preferences are force, sort-elements and wait, and they last for one session"},
	{"report", "-u -X", "the daemons collect the report and do not use ssh: omit the option"},
	{"report", "-l -E -M -L", "the report includes the systoled journal: add other logs by hand"},
	{"report", "-p -s", "secret values are always masked: omit the option"},
	{"report", "-d -Z", "the report is always a new archive: unpack or delete it yourself"},
}

// crmshOnlyError returns an error with advice if word, typed after c, exists only in crmsh. Otherwise it returns nil.
func (c *Command) crmshOnlyError(word string) error {
	path := strings.Join(c.path(), " ")
	for _, s := range crmshOnly {
		if s.after == path && slices.Contains(strings.Fields(s.words), word) {
			return exit.Errorf(exit.Usage, "%s exists only in crmsh; %s", strings.TrimSpace(path+" "+word), stripBackticks(s.advice))
		}
	}
	return nil
}

// crmshOnlyOptionError is [Command.crmshOnlyError] for the unknown option in an error from pflag.
func (c *Command) crmshOnlyOptionError(err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return c.crmshOnlyError(dashed(unknown.GetSpecifiedName()))
	}
	return nil
}

func stripBackticks(advice string) string { return strings.ReplaceAll(advice, "`", "") }

// dashed is the name of an option as it is typed.
func dashed(name string) string {
	if len(name) == 1 {
		return "-" + name
	}
	return "--" + name
}

// CrmshPage renders the table crmshOnly as a Markdown page of the manual.
func CrmshPage() string {
	var b strings.Builder
	b.WriteString("# Unsupported crmsh commands and options\n\nIf you use one of these crmsh commands or options, `crm` prints the advice shown and exits with status 64. " +
		"See also the [differences in the supported commands](../migrating.md#where-crm-differs-from-crmsh).\n\n| context | command or option | advice |\n|---|---|---|\n")
	for _, s := range crmshOnly {
		b.WriteString("| `" + strings.TrimSpace("crm "+s.after) + "` | `" + strings.ReplaceAll(s.words, " ", "`, `") + "` | " + cell(s.advice) + " |\n")
	}
	return b.String()
}
