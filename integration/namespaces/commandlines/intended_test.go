package commandlines

import (
	"slices"
	"strings"

	"systole/integration/namespaces/nscluster"
)

// This file lists the differences from earlier releases that are intended.

// intention explains the differences that match a pattern.
type intention struct {
	until   string // the last release that behaved differently
	pattern string // for all of "LINE + ADDITION: EFFECT"
	reason  string
}

func (in intention) covers(release string) bool {
	return slices.Index(nscluster.Releases, release) <= slices.Index(nscluster.Releases, in.until)
}

// intendedFor returns a tool's differences from the releases that are tested.
func intendedFor(tool string) []intention {
	return slices.DeleteFunc(slices.Clone(intended[tool]), func(in intention) bool { return !in.covers(nscluster.Tested()[0]) })
}

const (
	first   = "fe024cc"
	before1 = "0d195e4" // the last release before 1.0.0
)

// refused is the intention that commands refuse additions. Both are lists separated by blanks, without dashes.
func refused(commands, additions, reason string) intention {
	oneOf := func(list string) string { return "(" + strings.Join(strings.Fields(list), "|") + ")" }
	return intention{before1, "--" + oneOf(commands) + `([ =].*)? \+ (--)?` + oneOf(additions) + ": refused", reason}
}

// What the earlier releases did wrong, where several tools have it in common.
const (
	lostWord       = "the word may name the target or be part of a value, and the change was made without it"
	lostCommand    = "of two contradictory commands, one was silently dropped"
	lostTarget     = "of two targets or values, one was silently dropped"
	tooMuch        = "the restriction was dropped, so more was changed than was asked for"
	notDone        = "it reported success for a change that it did not make"
	noSuchName     = "it answered for a node or resource that does not exist, which hid typing errors"
	otherKind      = "it changed an ordinary attribute instead of a utilization attribute"
	otherAttribute = "it read or deleted an attribute with another id, or in another set, than the one named"
)

// The commands that change something.
const (
	attrdChanges    = "update update-both update-delay delete"
	adminChanges    = "create modify replace delete delete-all"
	resourceChanges = "set-property set-parameter delete-parameter move ban clear delete restart cleanup refresh fail force-(start|stop|promote|demote)"
	ticketChanges   = "set-attr grant revoke standby activate cleanup delete-attr"
	fencings        = "reboot fence unfence confirm"
)

// ofAttributes adds what all tools with --query, --update and --delete have in common.
func ofAttributes(more ...intention) []intention {
	return append(more, refused("update delete", "word", lostWord), refused("update delete", "query update delete", lostCommand))
}

var intended = map[string][]intention{
	"attrd_updater": {
		refused(attrdChanges, "word", lostWord),
		refused(attrdChanges, "all", "it changed only one node"),
		refused(attrdChanges, "pattern", lostTarget),
		refused(attrdChanges, attrdChanges+" value query refresh", lostCommand),
		refused("query refresh", attrdChanges+" value", notDone),
	},
	"cibadmin": {
		refused("erase upgrade patch", "scope xpath", tooMuch),
		refused("erase upgrade", "xml-text xml-file xml-pipe", "it changed the whole CIB instead of the given XML"),
		refused(adminChanges, "xml-text xml-file xml-pipe", lostTarget),
		refused("delete delete-all", "xpath", lostTarget),
	},
	"cibsecret":           {{before1, `.* \+ --output-as: other answer`, "the XML report repeated the command line, including the secret"}},
	"corosync-cfgtool":    {{before1, `-s \+ -R: refused`, notDone}},
	"corosync-quorumtool": {{before1, `-. \+ (-e1: status 1, was 0|-f: refused)`, notDone}},
	"crm": {
		{before1, `.* \+ crm --file: refused`, "the commands in the file were silently dropped"},
		{before1, `configure erase nodes \+ .*: other CIB`, tooMuch},
		{before1, `configure default-timeouts web \+ .*: other CIB`, "it left out the operations that were not configured yet"},
		{first, `resource clear web \+ word: status 105, was 0`, noSuchName},
		{first, `resource (un)?trace .* \+ word: refused`, lostWord},
		{before1, `resource (cleanup|refresh) idle a \+ word: refused`, lostTarget},
		{before1, `node \w+ a \+ --all: refused`, lostTarget},
		{before1, `history events \+ --(node|resource): status 105, was 0`, noSuchName},
		{
			before1,
			`(resource (meta|utilization|cleanup|refresh)|node attribute|configure save|cib (new|delete|reset)|site ticket standby) .* \+ crm --dry-run: refused`,
			"it made the change despite --dry-run",
		},
	},
	"crm help": {
		{first, `crm help \+ ale?: lost`, "it has meant alert since the next release"},
		{before1, `crm help report \+ --file: lost`, "only the help differs: -f is listed by itself, because it also takes a time"},
	},
	"crm_attribute": ofAttributes(
		refused("update delete", "name pattern", lostTarget),
		refused("update delete", "utilization", otherKind),
		intention{before1, `--update.* -t crm_config \+ --node(-old)?: refused`, tooMuch},
		intention{before1, `--query .* --node= \+ --(update|delete): refused`, "an unset variable made it change the local node"},
		intention{before1, `--query --pattern.* \+ --(update|delete): refused`, "it did not apply the pattern to permanent attributes"},
		intention{before1, `--query --pattern.* \+ .*: status 0, was 105`, "it did not find the attributes"},
		intention{before1, `--(query|delete) .* \+ --(id|set-name): (status 105, was 0|other CIB)`, otherAttribute},
	),
	"crm_master": ofAttributes(
		refused("update delete", "name pattern", lostTarget),
		refused("update delete", "utilization", otherKind),
		intention{before1, `--(query|delete) .* \+ --(id|set-name): (status 105, was 0|other CIB)`, otherAttribute},
	),
	"crm_failcount": ofAttributes(
		refused("update delete", "interval", tooMuch),
		intention{before1, `--query -r web \+ --(node-old|resource): status 105, was 0`, noSuchName},
	),
	"crm_standby": ofAttributes(intention{before1, `--query \+ --node-old: status 105, was 0`, noSuchName}),
	"crm_mon":     {{before1, `--simple-status \+ --as-html: other answer`, "it did not write to the file that was named"}},
	"crm_node":    {refused("remove", "word remove", lostTarget)},
	"crm_resource": {
		refused(resourceChanges, "word", lostWord),
		refused(resourceChanges, resourceChanges+" list list-cts locate wait force-check", lostCommand),
		refused(resourceChanges, "resource", lostTarget),
		refused("set-property set-parameter", "parameter-value", lostTarget),
		refused("move", "host-uname", lostTarget),
		refused("set-property delete", "node host-uname meta utilization set-name nvpair operation interval lifetime promoted master expired", tooMuch),
		refused("set-parameter delete-parameter", "lifetime promoted master operation interval", tooMuch),
		refused("cleanup refresh", "class provider agent promoted master expired interval", tooMuch),
		refused("refresh", "operation", tooMuch),
		refused("restart", "promoted master", tooMuch),
		refused("move ban", "promoted master", "it made a constraint although the resource has no such role"),
		{before1, `--clear -r web \+ --(promoted|master): other CIB`, tooMuch},
		{before1, `.* -r .* \+ --list: other answer`, "it listed all resources instead of the one named"},
		{first, `--set-property.*: other CIB`, "it set a parameter instead"},
		{before1, `--set-parameter.* \+ --recursive: other CIB`, "it gave one agent's parameter to other resources"},
		{before1, `live .* \+ --xml-file: status 10[25], was \d`, "it acted on the running cluster instead of the file"},
	},
	"crm_shadow": {
		refused("edit create create-empty commit delete reset switch", "word", lostWord),
		refused("create create-empty delete", "create create-empty delete", lostTarget),
	},
	"crm_simulate": {refused("in-place", "word", lostWord)},
	"crm_ticket": {
		refused(ticketChanges, "word", lostWord),
		refused(ticketChanges, ticketChanges+" info details raw query-xml constraints", lostCommand),
		refused("set-attr", "attr-value", lostTarget),
		{before1, `--(set-attr|grant|revoke).* \+ --(standby|activate): other CIB`, "it made only one of the two changes"},
		{before1, `--grant -t U -f \+ nothing: other CIB`, "only the order of the XML attributes differs"},
		{before1, `--query-xml \+ nothing: status 0, was 105`, "it did not find the tickets"},
		{before1, `.* \+ --details: other answer`, "it left out attributes"},
	},
	"stonith_admin": {
		refused(fencings, "word", lostTarget),
		refused(fencings, fencings+" history list list-installed list-registered list-targets query", lostCommand),
	},
}
