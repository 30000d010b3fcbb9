package drill

import "slices"

// This file expands a drill's plan into the steps that are shown to the user and carried out in order.

// Action is what a step does.
type Action int

// The actions, in the order of a round.
const (
	MoveAway Action = iota
	CheckAway
	Empty
	Fence
	Rejoin
	AwaitReady
	MoveHome
	CheckHome
)

// Step is one action of a round.
type Step struct {
	Round
	Action Action
	Title  string
}

// Steps returns the steps of all rounds.
func (p Plan) Steps() (all []Step) {
	for _, r := range p.Rounds {
		all = append(all, r.Steps()...)
	}
	return all
}

// Steps returns the steps of one round.
func (r Round) Steps() (all []Step) {
	add := func(a Action, title string) { all = append(all, Step{r, a, title}) }
	add(MoveAway, "Move "+r.Away.Phrase("to"))
	add(CheckAway, "Check "+r.Away.Phrase("on"))
	if r.Fence {
		add(Empty, "Stop the remaining resources on "+r.Node)
		add(Fence, "Reset "+r.Node+" with its fence device")
		add(Rejoin, "Wait for "+r.Node+" to boot and rejoin")
	}
	add(AwaitReady, "Wait until "+r.Node+" can take over")
	all = append(all, r.Return())
	add(CheckHome, "Check "+r.Home.Phrase("on"))
	return all
}

// Return is the step that moves the services home.
func (r Round) Return() Step { return Step{r, MoveHome, "Move " + r.Home.Phrase("back to")} }

// Moves returns the IDs of all that the plan moves, each once.
func (p Plan) Moves() (ids []string) {
	for _, r := range p.Rounds {
		ids = append(ids, r.Home.IDs()...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
