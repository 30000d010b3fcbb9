package oracle

import "fmt"

// This file lists the owner's work. The scripts in the directory owner say how it is done.

// work is a task from a server's own manual.
type work struct {
	// name is that of a function in the scripts. It gets the subject, if there is one, and then the step's number.
	name    string
	layouts []layout
	weight  int // how often it is drawn, beside the others
	when    period
	place   place
	// undo is the function that the owner runs after the comparison, if the work was a mistake.
	undo string
	// inCluster has the command that Systole's manual adds, on the active machine.
	inCluster map[layout]string

	// Work that has the conditions from changes a subject whose name begins with prefix. Work that has only a prefix makes one.
	prefix string
	from   []condition
	to     condition
}

// period says whether a piece of work may be drawn for the time before the pair was set up.
type period int

const (
	afterSetup period = iota
	beforeSetup
	anyTime
)

// place says where Systole's manual has a piece of work done.
type place int

const (
	inSettings    place = iota // on the active machine, followed by crm cluster copy
	onEachMachine              // on the standby, and then on the active machine; a dead standby gets it when it is back
	withData                   // on the active machine if the layout has data, and otherwise on each machine
	byItself                   // nowhere: visitors or the clock do it
)

// condition is what the owner has last done with a site or an account.
type condition string

const (
	open       condition = "open"
	restricted condition = "restricted" // closed, in maintenance, or with a rate limit
	broken     condition = "broken"
	canLogIn   condition = "can log in"
	retired    condition = "retired"
)

// mainSite takes the orders and the uploads, and is never retired.
const mainSite = "shop"

var (
	allLayouts   = []layout{vipNginx, vipHAProxy, serviceNginx, lampApache}
	vipLayouts   = []layout{vipNginx, vipHAProxy}
	dataLayouts  = []layout{serviceNginx, lampApache}
	onlyService  = []layout{serviceNginx}
	onlyLampPair = []layout{lampApache}

	whileOpen = []condition{open}
)

// The test itself takes part in these.
var (
	limitRate   = &work{name: "limit_rate", layouts: allLayouts, weight: 1, from: whileOpen, to: restricted}
	addSite     = &work{name: "add_site", layouts: allLayouts, weight: 1, prefix: "site", to: open}
	addAccount  = &work{name: "add_account", layouts: onlyService, weight: 1, when: anyTime, prefix: "customer", to: canLogIn}
	passNight   = &work{name: "pass_night", layouts: dataLayouts, weight: 7, place: byItself}
	largeUpload = &work{name: "large_upload", layouts: dataLayouts, weight: 1, place: byItself}
)

var works = []*work{
	addSite,
	limitRate,
	{name: "close_site", layouts: allLayouts, weight: 1, from: whileOpen, to: restricted},
	{name: "begin_maintenance", layouts: allLayouts, weight: 1, from: whileOpen, to: restricted},
	{name: "reopen_site", layouts: allLayouts, weight: 1, from: []condition{restricted}, to: open},
	{name: "retire_site", layouts: allLayouts, weight: 1, prefix: "site", from: []condition{open, restricted}, to: retired},
	{name: "stop_application", layouts: vipLayouts, weight: 1, place: onEachMachine, prefix: "staging", from: whileOpen, to: broken},
	{name: "renew_certificate", layouts: allLayouts, weight: 1},
	{name: "make_typo", layouts: allLayouts, weight: 1, undo: "correct_typo"},
	{name: "deploy", layouts: allLayouts, weight: 1, place: withData},
	{name: "delete_and_restore", layouts: onlyLampPair, weight: 1, place: withData},
	{name: "upgrade_package", layouts: allLayouts, weight: 1, place: onEachMachine,
		inCluster: map[layout]string{lampApache: "crm -w resource restart web"}},
	largeUpload,
	passNight,
	addAccount,
	{name: "retire_account", layouts: onlyService, weight: 1, from: []condition{canLogIn}, to: retired},
	{name: "edit_crontab", layouts: onlyService, weight: 1, when: anyTime, place: withData, from: []condition{canLogIn}, to: canLogIn},
	{name: "add_cron_job", layouts: onlyLampPair, weight: 1, place: onEachMachine},
	{name: "add_rsync_job", layouts: onlyService, when: beforeSetup},
	{name: "add_tar_timer", layouts: onlyService, weight: 1,
		inCluster: map[layout]string{serviceNginx: "crm template service --apply --yes name=web jobs=all"}},
}

// firstUID is added to a step's number, for the account that it makes.
const firstUID = 2000

// command returns the call of the work's function.
func (s step) command() string {
	if s.work == addAccount {
		return fmt.Sprintf("%s %s %d", s.work.name, s.subject, firstUID+s.number)
	}
	return fmt.Sprintf("%s %s %d", s.work.name, s.subject, s.number)
}
