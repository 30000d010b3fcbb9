// Package timing has the time limits that several of the agent's packages must agree on.
//
// It never waits itself. A limit that only one package needs stays there.
package timing
