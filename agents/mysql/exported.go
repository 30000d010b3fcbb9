package mysql

import (
	"systole/agents/mysql/internal/attrs"
	"systole/agents/mysql/internal/compare"
	"systole/agents/mysql/internal/rpc"
	"systole/agents/mysql/internal/seed"
)

// This file re-exports the parts of the internal packages that the daemon and the commands use.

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
