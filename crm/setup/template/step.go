package template

import (
	"reflect"
	"time"

	"systole/crm/api/problem"
	"systole/crm/setup/template/datastep"
)

// Step is one change to a machine. It writes File, runs Script with sh -e, or carries out Action. A plan lists steps as
// plain data, and package local executes them. Each step can safely be repeated.
type Step struct {
	What string // the description that the owner sees
	File File   // with an absolute path
	// Record is the base for the next update, if File is the saved answers. It is written first.
	Record File
	// Script is a short list of commands. Whatever changes the cluster, or copies, moves or deletes data, is an Action.
	Script string
	Action datastep.Action
	// Archive names a WordPress archive that must be unpacked before Action runs.
	Archive string
	// Downtime is an estimate of how long a service is down, if this step stops it. It is only shown, and may be zero.
	Downtime Downtime

	_ [0]func() // forbids ==, which would panic on an action that has a list
}

// Downtime is the estimated length of an interruption.
type Downtime struct {
	Length time.Duration
	// IsMinimum is true if there are more files than could be counted.
	IsMinimum bool
}

func (s Step) Equal(other Step) bool {
	s.Downtime = other.Downtime // each inspection gives another
	return reflect.DeepEqual(s, other)
}

// Description returns the step's line in a plan.
func (s Step) Description() string {
	if s.Downtime.Length == 0 {
		return s.What
	}
	estimate := "about "
	if s.Downtime.IsMinimum {
		estimate = "more than "
	}
	return s.What + " (the service is down for " + estimate + problem.Length(s.Downtime.Length.Round(time.Second)) + ")"
}

// NeedsConsent reports whether the step formats a disk, or decides whose files become the service's data.
func (s Step) NeedsConsent() bool {
	switch s.Action.(type) {
	case datastep.Format, datastep.JoinMirror, datastep.CreateSite, datastep.Fill, datastep.CopyIn:
		return true
	}
	return false
}

// Work lists the steps before and after one commit to the CIB.
type Work struct {
	Before []Step
	// Undo restores the previous state. It runs after a failure, if the CIB is unchanged.
	Undo  []Step
	After []Step
}

func SetAttribute[Name ~string](node string, name Name, value string) datastep.Action {
	return datastep.SetAttribute{Node: node, Name: string(name), Value: value}
}
