// Package rpc has the requests that commands and other nodes send to an agent.
//
// Packages role, seed and compare send them, and role answers. Nodes of different releases exchange them, so names
// and JSON must never change. A request never carries a path.
package rpc
