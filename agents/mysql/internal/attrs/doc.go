// Package attrs reads and writes a clone's node attributes: replication notes, flaw marks, promotion scores and lag.
//
// Package role and its parts call it. It must never write another node's attributes, or answer from a cache.
package attrs
