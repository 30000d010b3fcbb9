package commandlines

// This file has the command lines that are compared, and the configurations that they work on.

// onFile has something for each option.
const onFile = `node 1: a attributes rack=1 row=2 standby=off utilization rack=9
node 2: b
primitive web ocf:systole:Dummy params $id=own fake=one meta fake=two utilization fake=3 op monitor interval=10s
primitive near ocf:systole:Dummy
primitive far ocf:systole:Dummy meta target-role=Stopped
primitive spare ocf:systole:Dummy meta target-role=Stopped
primitive db ocf:systole:Stateful
group g near
clone dbs db meta promotable=true
colocation c1 10: g web
location cli-ban-web-on-b web role=Started -inf: b
location night far rule $id=past 1: date lt 2001-01-01
rsc_ticket needs T: far
property stonith-enabled=false
`

const onCluster = `primitive web ocf:systole:Dummy
primitive idle ocf:systole:Dummy meta target-role=Stopped
primitive hand ocf:systole:Stateful meta is-managed=false
property stonith-enabled=false
`

// live begins a line that goes to the daemon. The others work on a file.
const live = "live "

// usage is how a tool is called.
type usage struct {
	lines    []string // the first word is the command; ~ is a blank within a word
	values   string   // for options that make no sense with the value x
	unlisted string   // options that a release accepted and no help lists
}

const (
	aNode   = `--xml-text=<node~id="2"~uname="b"~description="text"/>`
	newNode = `--xml-text=<node~id="3"~uname="c"/>`
)

var notCompared = map[string]string{
	"drbd-fence-peer":   "only DRBD calls it",
	"drbd-unfence-peer": "only DRBD calls it",
	"ipvsadm":           "it changes the kernel, and is compared with the original instead",
	"crm_report":        "it is crm report, which collects this machine's logs",
}

var usages = map[string]usage{
	"crm_resource": {
		lines: []string{
			"--list", "--list-raw", "--list-operations", "--list-all-operations", "--list-standards", "--list-ocf-providers",
			"--list-agents=ocf:systole", "--list-ocf-alternatives=Dummy", "--show-metadata=ocf:systole:Dummy", "--query-xml -r web",
			"--query-xml-raw -r web", "--get-parameter=fake -r web", "--get-parameter=fake -r web --meta", "--get-property=type -r web",
			"--set-property=description -r web -t primitive -v new", "--locate -r web", "--constraints -r web", "--stack -r web", "--why",
			"--set-parameter=fake -r web -v new", "--delete-parameter=fake -r web", "--move -r web -N b", "--ban -r web", "--clear -r web",
			"--delete -r spare -t primitive", "--digests -r web -N a", "live --validate -r web", "live --restart -r web", "live --wait",
			"live --cleanup", "live --refresh -r idle", "live --fail -r hand -N a", "live --force-stop -r hand -f", "live --force-start -r hand -f",
			"live --force-promote -r hand -f", "live --force-demote -r hand -f", "live --force-check -r idle",
		},
		values: "--resource=far --node=a --host-uname=a --lifetime=PT1H --timeout=60s --interval=10s --option=fake=1 --xml-file=cib.xml " +
			"--resource-type=primitive --set-name=own --nvpair=own-fake --operation=monitor",
	},
	"crm_attribute": {
		lines: []string{
			"--query -n rack -N a", "--query -n stonith-enabled -t crm_config", "--query --promotion=db", "--query --pattern=^r -N a",
			"--query -n rack -l reboot --node=", "--update=5 -n rack -N a", "--update=5 -n new -t crm_config", "--update=5 --promotion=db",
			"--delete -n rack -N a", "live --delete -n rack -l reboot",
		},
		values: "--node=a --node-old=a --lifetime=reboot --type=status --pattern=^ro",
	},
	"crm_master": {
		lines:  []string{"--query -l reboot", "--update=7 -l reboot", "--delete -l reboot"},
		values: "--node=a --node-old=a --lifetime=forever --type=status",
	},
	"attrd_updater": {
		lines: []string{
			"live --update=5 -n rack", "live --update-both=5 -n rack -d 0", "live --update-delay=0 -n rack", "live --delete -n rack",
			"live --query -n rack", "live --query -n rack -N a", "live --refresh",
		},
		values: "--node=a --delay=0",
	},
	"crm_standby":   {lines: []string{"--query", "--update=on", "--delete"}, values: "--node=b --lifetime=reboot"},
	"crm_failcount": {lines: []string{"--query -r web", "live --delete -r web", "live --update=0 -r web"}, values: "--node=a --interval=10s --update=0"},
	"crm_ticket": {
		lines: []string{
			"--info", "--details", "--raw", "--query-xml", "--constraints", "--set-attr=owner -v south -t T", "--grant -t U -f", "--revoke -t T -f",
			"--standby -t T", "--activate -t U", "--cleanup -t U", "--get-attr=owner -t T", "--delete-attr=owner -t T",
		},
		values:   "--ticket=U",
		unlisted: "--set-name=x --nvpair=x -n=x -i=x",
	},
	"crm_node": {
		lines:  []string{"live --name", "live --cluster-id", "live --list", "live --partition", "live --quorum", "--name-for-id=2", "--remove=b --force"},
		values: "--name-for-id=1",
	},
	"crmadmin": {lines: []string{"live --dc_lookup", "live --status=a", "live --nodes", "live --pacemakerd"}, values: "--timeout=60000 --status=a"},
	"stonith_admin": {
		lines: []string{
			"live --reboot=b", "live --fence=b", "live --unfence=b", "live --confirm=b", "live --history=a", "live --list=a", "live --list-registered",
			"--list-installed", "live --list-targets=pdu", "--metadata --agent=fence_none", "--validate --agent=fence_none", "live --query=pdu",
		},
		values: "--timeout=60 --tolerance=5 --delay=0 --option=ip=1 --env-option=ip --history=a",
	},
	"cibsecret": {
		lines: []string{
			"live get idle fake", "live check idle fake", "live set idle fake hidden", "live unstash idle fake", "live sync", "live delete idle fake",
		},
		unlisted: "--text-fancy --output-to=-",
	},
	"cibadmin": {
		lines: []string{
			"--query", "--query --xpath=//node", "--query --xpath=", "--query -o nodes", "--upgrade -f", "--erase -f", "--bump", "--patch -x patch.xml",
			"--create -o nodes " + newNode, "--modify " + aNode, "--modify -p", "--replace " + aNode, "--delete " + `--xml-text=<node~id="2"/>`,
			"--delete --xpath=//rsc_ticket", "--delete-all -f --xml-text=<rsc_ticket/>", "--empty", "--md5-sum -x other.xml", "--md5-sum-versioned -p",
			"--features",
		},
		values: "--scope=constraints --xpath=//rsc_ticket --user=root --timeout=60 --xml-file=node.xml " + aNode,
	},
	"crm_diff": {
		lines:    []string{"--original=cib.xml --new=other.xml", "--original=cib.xml --patch=patch.xml", "--original-string=<cib/> --new-string=<cib/>"},
		values:   "--original=other.xml --new=cib.xml --patch=patch.xml --original-string=<cib/> --new-string=<cib/>",
		unlisted: "--stdin -s",
	},
	"crm_verify": {lines: []string{"--live-check", "--xml-file=other.xml", "--xml-pipe", "--xml-text=<status/>"}, values: "--xml-file=cib.xml"},
	"crm_rule":   {lines: []string{"--check --rule=past", "--check --rule=past --date=1999-01-01"}, values: "--date=2000-01-01"},
	"crm_shadow": {
		lines: []string{
			"--which", "--display", "--edit", "--diff", "--file", "--create=t -b", "--create-empty=t -b", "--commit=s -f", "--delete=s -f",
			"--reset=s -b", "--switch=s -b",
		},
		values: "--validate-with=pacemaker-3.1",
	},
	"crm_error": {lines: []string{"6", "--list", "--list 6", "--exit 6"}},
	"iso8601": {
		lines:  []string{"--date=2001-02-03", "--date=2001-02-03 --epoch", "--date=2001-02-03 --week", "--date=2001-02-03 --ordinal", "--now"},
		values: "--duration=P1D --period=2001-01-01/P1M --date=2002-02-02",
	},
	"crm_mon": {lines: []string{"--one-shot", "--simple-status", "--as-xml", "live --one-shot"}, values: "--include=bans --exclude=nodes --interval=9"},
	"crm_simulate": {
		lines:  []string{"--run --live-check", "--in-place --xml-file=other.xml", "--profile=."},
		values: "--xml-file=empty.xml --set-datetime=2000-01-01 --quorum=0 --watchdog=1 --node-up=a --node-down=b --node-fail=b --repeat=0",
	},
	"corosync-cfgtool":     {lines: []string{"live -s"}, unlisted: "-b -n -i0 -R"},
	"corosync-cmapctl":     {lines: []string{"live -g totem.cluster_name"}},
	"corosync-quorumtool":  {lines: []string{"live -s", "live -l", "live -p"}, unlisted: "-a -i -H -on -e1 -f"},
	"pacemakerd":           {lines: []string{"--features", "--version"}},
	"pacemaker-based":      {lines: []string{"metadata"}},
	"pacemaker-controld":   {lines: []string{"metadata"}},
	"pacemaker-fenced":     {lines: []string{"metadata"}},
	"pacemaker-schedulerd": {lines: []string{"metadata"}},
	"crm": {
		lines: []string{
			"status", "verify", "explain web a", "explain web", "analyze failures", "simulate", "maintenance on", "maintenance off", "options show",
			"ls node", "quit", "status full", "verify scores", "configure simulate scores", "configure erase nodes",
			"--cib-file=other.xml resource stop web", "resource start far", "resource stop web", "resource promote dbs", "resource demote dbs",
			"resource manage web", "resource unmanage web", "resource maintenance web on", "resource move web b", "resource ban web a",
			"resource clear web", "resource meta web set priority 1", "resource meta web delete fake", "resource param web show fake",
			"resource utilization web set cpu 1", "resource trace web start", "resource untrace web monitor", "resource status web",
			"resource locate web", "resource constraints web", "resource operations web a", "resource scores", "resource failcount web show a",
			"node standby a", "node online a", "node maintenance a", "node ready a", "node attribute a set x 1", "node utilization a show rack",
			"node show", "node server", "node status-attr a show rack", "configure show", "configure verify", "configure simulate",
			"configure get-property stonith-enabled", "configure default-timeouts web", "configure monitor web 5s", "configure modgroup g add spare",
			"configure property stonith-enabled=off", "configure primitive n ocf:systole:Dummy", "configure location l web 1: a",
			"configure delete spare", "configure rename spare z", "configure set web.fake 1", "configure erase", "configure upgrade",
			"configure schema", "configure commit", "configure load update more.crm", "configure save saved.crm", "cib new t", "cib list",
			"cib commit s", "cib delete s", "cib reset s", "cib cibstatus show", "site ticket show T", "site ticket standby T", "ra classes",
			"ra list lsb", "ra providers Dummy", "ra info ocf:systole:Dummy", "lvs nodes", "template list", "live resource cleanup idle a",
			"live resource refresh idle a", "live cluster status", "live history", "live history events",
		},
		values: "--cib=s --cib-file=other.xml --display=uppercase --output=json --file=more.crm --node=b",
	},
}
