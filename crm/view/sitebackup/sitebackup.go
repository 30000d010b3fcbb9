// Package sitebackup has the schedule of a web site's daily backup. It is stored as a property set in the CIB, so that every machine
// knows it, even a replacement. The outcome of the last backup is stored with it, for crm health. Which backups exist is known only
// from their directory. The package does no I/O.
package sitebackup

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/catalog"
)

// Clock is the layout of a time of day.
const Clock = "15:04"

// overdueAfter is a day, and the time that a large backup may take.
const overdueAfter = 28 * time.Hour

// Schedule is the configuration and state of the daily backup. It is zero if the site has never had one.
type Schedule struct {
	// Off is true if the owner has ended the backups. The template then does not schedule them again.
	Off       bool
	Directory string
	// Remote is true if Directory was on a network file system when it was set up. No backup is made while that is unmounted.
	Remote bool
	Keep   int // how many days keep their backups; 0 for no limit
	// At has only a time of day, which is meant in the active machine's time zone.
	At time.Time
	// Since is when the schedule began to wait for its first backup.
	Since time.Time
	// Saved is the last success, and Failed the last failure since then.
	Saved, Failed Attempt
}

// The schedule that a site gets from its template.
const (
	DefaultDirectory = "/var/backups/site"
	DefaultKeep      = 7
	DefaultTime      = "03:30"
)

// Default returns the template's schedule, whose first backup is due at once.
func Default(now time.Time) Schedule {
	at, _ := time.Parse(Clock, DefaultTime) // it is valid
	return Schedule{Directory: DefaultDirectory, Keep: DefaultKeep, At: at, Since: now}
}

// Attempt is one backup. Its Detail is the name of the archive, or the error.
type Attempt struct {
	Time         time.Time
	Node, Detail string
}

// Outcome says how an attempt has ended. It is a part of the names under which the attempt is stored.
type Outcome string

// These are the outcomes of an attempt.
const (
	Saved  Outcome = "saved"
	Failed Outcome = "failed"
)

// Exists reports whether backups are scheduled.
func (s Schedule) Exists() bool { return s.Directory != "" }

// IsChosen reports whether the site has a schedule, or its owner has decided against one.
func (s Schedule) IsChosen() bool { return s.Exists() || s.Off }

// HasSaved reports whether a backup has ever succeeded.
func (s Schedule) HasSaved() bool { return !s.Saved.Time.IsZero() }

// HasFailed reports whether the last attempt has failed.
func (s Schedule) HasFailed() bool { return !s.Failed.Time.IsZero() }

// Record makes an attempt the last one.
func (s *Schedule) Record(outcome Outcome, a Attempt) {
	s.Failed = a
	if outcome == Saved {
		s.Saved, s.Failed = a, Attempt{}
	}
}

// IsBehind reports whether the schedule knows of no attempt at or after a time.
func (s Schedule) IsBehind(t time.Time) bool { return t.After(s.Saved.Time) && t.After(s.Failed.Time) }

// Overdue reports whether the last backup is older than overdueAfter, or is dated as far in the future by a wrong clock.
// Before the first backup, the age of the schedule counts.
func (s Schedule) Overdue(now time.Time) bool {
	last := s.Since
	if s.HasSaved() {
		last = s.Saved.Time
	}
	return s.Exists() && now.Sub(last).Abs() > overdueAfter
}

func isSet(e *cib.Element) bool { return e.ID() == catalog.BackupSchedule }

const prefix = "site-backup-"

// Read returns the schedule in a CIB. An invalid value is read as zero: midnight, never, or no limit.
func Read(root *cib.Element) Schedule {
	values := map[string]string{}
	for set := range root.Path("configuration", "crm_config").Each("cluster_property_set") {
		if !isSet(set) {
			continue
		}
		for pair := range set.Each("nvpair") {
			values[pair.Get("name")] = pair.Get("value")
		}
	}
	get := func(name string) string { return values[prefix+name] }
	attempt := func(outcome Outcome) Attempt {
		name := string(outcome)
		at, _ := time.Parse(time.RFC3339, get(name))
		return Attempt{Time: at, Node: get(name + "-node"), Detail: get(name + "-detail")}
	}
	if get("directory") == "" {
		return Schedule{Off: cib.True(get("off"))}
	}
	s := Schedule{Directory: get("directory"), Remote: cib.True(get("remote")), Saved: attempt(Saved), Failed: attempt(Failed)}
	s.Keep, _ = strconv.Atoi(get("keep"))
	s.At, _ = time.Parse(Clock, get("at"))
	s.Since, _ = time.Parse(time.RFC3339, get("since"))
	for node := range command.RecordsIn(root) {
		s.addAttribute(node, Saved)
		s.addAttribute(node, Failed)
	}
	return s
}

// Attribute returns an attempt as a transient attribute of its node. A pair that waits for a lost machine refuses changes of the
// configuration, but still takes those. [Read] counts whichever is newer.
func (a Attempt) Attribute(outcome Outcome) (name, value string) {
	return prefix + string(outcome), a.Time.UTC().Format(time.RFC3339) + " " + a.Detail
}

func (s *Schedule) addAttribute(node command.NodeRecord, outcome Outcome) {
	when, detail, _ := strings.Cut(node.Attribute(prefix+string(outcome)), " ")
	if at, err := time.Parse(time.RFC3339, when); err == nil && s.IsBehind(at) {
		s.Record(outcome, Attempt{Time: at, Node: node.Name, Detail: detail})
	}
}

// Into returns a CIB that has this schedule in place of any other.
func (s Schedule) Into(root *cib.Element) *cib.Element {
	configuration := root.Child("configuration")
	options := configuration.Child("crm_config")
	sets := slices.DeleteFunc(slices.Clone(options.Children()), isSet)
	if s.IsChosen() {
		sets = append(sets, s.set())
	}
	return replace(root, configuration, replace(configuration, options, options.WithChildren(sets...)))
}

func replace(parent, old, next *cib.Element) *cib.Element {
	return parent.ReplaceChild(parent.IndexFunc(func(e *cib.Element) bool { return e == old }), next)
}

func (s Schedule) set() *cib.Element {
	set := cib.New("cluster_property_set", "id", catalog.BackupSchedule)
	add := func(name, value string) {
		set = set.Append(cib.New("nvpair", "id", set.ID()+"-"+prefix+name, "name", prefix+name, "value", value))
	}
	attempt := func(outcome Outcome, a Attempt) {
		if name := string(outcome); !a.Time.IsZero() {
			add(name, a.Time.UTC().Format(time.RFC3339))
			add(name+"-node", a.Node)
			add(name+"-detail", a.Detail)
		}
	}
	if s.Off {
		add("off", "true")
		return set
	}
	add("directory", s.Directory)
	add("remote", strconv.FormatBool(s.Remote))
	add("keep", strconv.Itoa(s.Keep))
	add("at", s.At.Format(Clock))
	if !s.Since.IsZero() {
		add("since", s.Since.UTC().Format(time.RFC3339))
	}
	attempt(Saved, s.Saved)
	attempt(Failed, s.Failed)
	return set
}

// String returns a text such as "2026-03-01 03:30 UTC on a: DETAIL".
func (a Attempt) String() string {
	return a.Time.UTC().Format("2006-01-02 15:04 MST") + " on " + a.Node + ": " + a.Detail
}
