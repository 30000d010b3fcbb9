package mysql

import (
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/compare"
	"systole/agents/mysql/internal/gtid"
	"systole/agents/mysql/internal/lineage"
	"systole/agents/mysql/internal/rpc"
	"systole/agents/mysql/internal/seed"
)

// This file exports what the internal packages contribute to the library. The fields and methods of these types are
// public too.

// Cluster is what the agent says to the other nodes, through the CIB.
type Cluster = attrs.Cluster

// Roster is an optional part of a [Cluster]. Without it, a first promotion does not wait for nodes that are offline.
type Roster = attrs.Roster

// TableName is a table in a [Request].
type TableName = rpc.TableName

// Task says what a [Request] is for.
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

// Position is how far a server's history reaches; the zero value is the beginning. Of MariaDB it is the last transaction
// of each domain: with gtid_strict_mode, numbers only rise, so it stands for all before. Of MySQL it is the set of all transactions.
type Position = gtid.Position

// ParsePosition reads MariaDB's list, "0-1-42,1-1-7", or MySQL's set; "" is the beginning.
func ParsePosition(s string) (p Position, err error) { return gtid.ParsePosition(s) }

// Instance is one server of the clone that was asked and answered.
type Instance = lineage.Instance

// Promotion is a row of the table of terms.
type Promotion = lineage.Promotion

// Facts are what a promotion is judged by.
type Facts = lineage.Facts

// Verdict says that an instance may be promoted once it holds Target, which
// Source (maybe itself) has.
type Verdict = lineage.Verdict

// Latest is the newest primary on record.
func Latest(notes map[string]Note) (node string, note Note, ok bool) { return lineage.Latest(notes) }

// Judge decides whether the instance Self may be promoted. Its error says why
// not, in a sentence for people.
//
// The rules, of which DESIGN.md gives the reasons: every instance that counts
// holds the row of the newest promotion; the source reaches at least as far as
// all of them; and whatever the newest primary confirmed is on one of them.
// An instance that has had a filter counts only where loss is accepted, and the others have no proof.
func Judge(f Facts) (Verdict, error) { return lineage.Judge(f) }

// MayCut tells whether an instance that starts may leave out what its log has and
// its tables have not: it has missed a promotion, and all that was confirmed up to
// then is proven to be in the history of the last primary.
func MayCut(node string, notes map[string]Note) bool { return lineage.MayCut(node, notes) }

// DivergedError: an instance has transactions that the primary's history has not.
type DivergedError = lineage.DivergedError

// Joins tells whether an instance may follow a primary: its history must be a
// part of the primary's. Where it left the primary's line, the primary's row of
// the next term says where that line went on.
func Joins(self, primary Instance) error { return lineage.Joins(self, primary) }

// Sight is what the primary sees when it looks after its members.
type Sight = lineage.Sight

// Plan is what the primary does next, in this order: if Probe, write something
// and see it confirmed (give up the plan if it is not); put Note on record;
// set semi-sync to Wait.
type Plan = lineage.Plan

// PlanMembers decides who may confirm. It keeps two promises: whoever may have
// confirmed a transaction is on record before it does, and is only taken off
// when another member is known to hold all, or when the record says that the
// primary is alone before a commit stops waiting.
func PlanMembers(note Note, s Sight) Plan { return lineage.PlanMembers(note, s) }

// Duty is what a replica does about its membership.
type Duty = lineage.Duty

// The duties: nothing; begin to confirm (the note first); see whether it holds
// all, and say so; stop confirming and say so.
const (
	DutyNone    = lineage.DutyNone
	DutyConfirm = lineage.DutyConfirm
	DutyCatchUp = lineage.DutyCatchUp
	DutyResign  = lineage.DutyResign
)

// ReplicaDuty compares what the primary has on record with the replica's own note.
func ReplicaDuty(node string, primary, own Note) Duty { return lineage.ReplicaDuty(node, primary, own) }

// Note is what one node's agent leaves in the CIB for the others, as a
// permanent attribute of that node: it outlives the node's death. Only that
// node's agent writes it.
type Note = lineage.Note

// Role of the instance that left the note.
type Role = lineage.Role

// The roles. A demoted primary said good-bye: nothing was written after At.
const (
	RolePrimary = lineage.RolePrimary
	RoleDemoted = lineage.RoleDemoted
	RoleReplica = lineage.RoleReplica
)

// State of a replica as a member.
type State = lineage.State

// A replica that is acking may confirm transactions and may lack older ones. Once
// in, it lacks nothing that was confirmed before, and has lost nothing it confirmed.
// After out, what it confirmed may be lost, and it confirms no more.
const (
	StateAcking = lineage.StateAcking
	StateIn     = lineage.StateIn
	StateOut    = lineage.StateOut
)

// Member is a replica whose word counts. A leaving one is asked to stop confirming.
type Member = lineage.Member

// ParseNote reads what String wrote.
func ParseNote(s string) (Note, error) { return lineage.ParseNote(s) }
