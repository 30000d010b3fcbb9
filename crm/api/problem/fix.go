package problem

// This file has the remedies that a program can offer as a button.

// Action is what a [Fix] does.
type Action string

// The actions.
const (
	Cleanup        Action = "cleanup"
	Clear          Action = "clear"
	Start          Action = "start"
	Confirm        Action = "confirm"
	EndMaintenance Action = "end-maintenance"
)

// Fix is a recommended command, in a form that programs can act on.
type Fix struct {
	// Action is one of "cleanup", "clear" or "start" for a resource, "confirm" for a node that is off, or "end-maintenance".
	Action Action `json:"action"`
	// Target is the resource or the node.
	Target string `json:"target,omitempty"`
}

// Command returns the fix as a command line; "" for the zero value.
func (f Fix) Command() string {
	switch f.Action {
	case Cleanup, Clear, Start:
		return "crm resource " + string(f.Action) + " " + f.Target
	case Confirm:
		return "stonith_admin --confirm " + f.Target
	case EndMaintenance:
		return "crm configure property maintenance-mode=false"
	}
	return ""
}
