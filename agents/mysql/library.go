package mysql

import (
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/compare"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/rpc"
	"systole/agents/mysql/internal/seed"
)

// This file re-exports the parts of the internal packages that belong to the library, with their fields and methods. To
// "confirm" a transaction means that a replica acknowledges it in semi-synchronous replication.

// Cluster gives the agent access to the node attributes in the CIB, through which the instances share their state.
type Cluster = attrs.Cluster

// Roster is an optional part of a [Cluster]. Without it, a first promotion does not wait for nodes that are offline.
type Roster = attrs.Roster

// TableName is a table in a [Request].
type TableName = rpc.TableName

// Task is the kind of a [Request].
type Task = rpc.Task

// The tasks for commands. Their answers are JSON.
const (
	TaskPlan     = rpc.TaskPlan     // fails if a rebuild would be refused, and answers a Seeding
	TaskRebuild  = rpc.TaskRebuild  // begins to replace this instance, and answers a Seeding
	TaskProgress = rpc.TaskProgress // answers a Seeding
	TaskCompare  = rpc.TaskCompare  // on the primary; answers a Comparison for each replica
)

// Request is a task for the instance of a replicated resource on one node.
type Request = rpc.Request

// Stage is how far a [Seeding] has come; "" if there is none.
type Stage = seed.Stage

// The stages, in order.
const (
	StageCopying   = seed.StageCopying
	StagePreparing = seed.StagePreparing
	StageReady     = seed.StageReady     // the copy is complete; the next monitor or start installs it
	StageInstalled = seed.StageInstalled // the server starts, and catches up
	StageDone      = seed.StageDone
	StageFailed    = seed.StageFailed // the data directory is unchanged
)

// Seeding is the replacement of an instance's data with a copy of the primary's.
type Seeding = seed.Seeding

// Comparison is the result of comparing one replica's tables with the primary's.
type Comparison = compare.Comparison

// TableFinding is a table that differs or was not compared.
type TableFinding = compare.TableFinding

// GTID names one transaction of MariaDB: the domain, the server that wrote it
// and its number (MariaDB manual, "Global Transaction ID").
type GTID = gtid.GTID

// Position is the set of transactions that a server has; the zero value is empty. MySQL lists all of them. MariaDB names only the
// last one of each domain, which implies all earlier ones, because sequence numbers only rise under gtid_strict_mode.
type Position = gtid.Position

// ParsePosition parses a position of MariaDB ("0-1-42,1-1-7") or of MySQL ("uuid:1-5:7"). "" is the empty position.
func ParsePosition(s string) (p Position, err error) { return gtid.ParsePosition(s) }

// Instance is the replication state that one server of the clone has reported.
type Instance = lineage.Instance

// Promotion is a row of the replicated table systole.term. Each promotion adds one, and begins a new term.
type Promotion = lineage.Promotion

// Facts are the input of [Judge].
type Facts = lineage.Facts

// Verdict is the result of [Judge]: the instance may be promoted once it has reached Target, fetched from Source.
type Verdict = lineage.Verdict

// Latest returns the node and note of the newest primary, demoted or not. ok is false if there has been none.
func Latest(notes map[string]Note) (node string, note Note, ok bool) { return lineage.Latest(notes) }

// Judge decides whether the instance f.Self may be promoted without losing an acknowledged write. The error explains a
// refusal to the user.
//
// Only instances whose history includes the newest promotion count. The one with the most data becomes the source, and there must
// be proof that it has every write that the last primary acknowledged. An instance that has had a replication filter may lack
// writes that its position includes, so it counts only if f.Accept is set and the others give no proof.
func Judge(f Facts) (Verdict, error) { return lineage.Judge(f) }

// MayCut reports whether a starting instance may discard the transactions in its binary log that are not yet in its
// tables. It may if it has missed a promotion, and the last primary is proven to have all earlier acknowledged writes.
func MayCut(node string, notes map[string]Note) bool { return lineage.MayCut(node, notes) }

// DivergedError reports that an instance has transactions that are not in the primary's history.
type DivergedError = lineage.DivergedError

// Joins returns nil if self may replicate from primary, because its history is a prefix of the primary's. Otherwise it
// returns a [DivergedError].
func Joins(self, primary Instance) error { return lineage.Joins(self, primary) }

// Sight is the primary's snapshot of its replicas, and the input of [PlanMembers].
type Sight = lineage.Sight

// Plan is what the primary does next, in this order: if Probe is set, make a test write, and drop the plan unless that
// is confirmed; store Note; switch semi-synchronous replication to Wait.
type Plan = lineage.Plan

// PlanMembers decides which replicas are members, that is, may confirm transactions. A failover relies on the members having
// every acknowledged write. So a replica is listed in the primary's note before it confirms anything. It is removed only when a
// remaining member is known to have every write, or when no member is left and the note says so before commits stop waiting.
func PlanMembers(note Note, s Sight) Plan { return lineage.PlanMembers(note, s) }

// Duty is the next action that a replica must take about its membership.
type Duty = lineage.Duty

// DutyConfirm is to record StateAcking and then begin to confirm. DutyCatchUp is to record StateIn once nothing is
// missing. DutyResign is to stop confirming and record StateOut.
const (
	DutyNone    = lineage.DutyNone
	DutyConfirm = lineage.DutyConfirm
	DutyCatchUp = lineage.DutyCatchUp
	DutyResign  = lineage.DutyResign
)

// ReplicaDuty returns a replica's next action, from the primary's note and its own.
func ReplicaDuty(node string, primary, own Note) Duty { return lineage.ReplicaDuty(node, primary, own) }

// Note is the replication record of one node. It is a permanent node attribute in the CIB, so other nodes can still
// read it when the node is dead. Only that node's agent writes it.
type Note = lineage.Note

// Role is the role of the instance that wrote a [Note].
type Role = lineage.Role

// The roles. RoleDemoted is a former primary that ended cleanly: it wrote nothing after Note.At.
const (
	RolePrimary = lineage.RolePrimary
	RoleDemoted = lineage.RoleDemoted
	RoleReplica = lineage.RoleReplica
)

// State is how far a replica can be relied on as a member.
type State = lineage.State

// With StateAcking, a replica may confirm transactions but may lack older ones. With StateIn, it lacks nothing that was
// confirmed before, and has lost nothing. With StateOut, it confirms no more, and may have lost what it confirmed.
const (
	StateAcking = lineage.StateAcking
	StateIn     = lineage.StateIn
	StateOut    = lineage.StateOut
)

// Member is a replica that the primary allows to confirm transactions. Leaving asks it to stop doing so.
type Member = lineage.Member

// ParseNote parses the output of Note.String.
func ParseNote(s string) (Note, error) { return lineage.ParseNote(s) }
