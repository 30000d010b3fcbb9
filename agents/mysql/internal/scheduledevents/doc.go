// Package scheduledevents makes scheduled events run on the primary only.
//
// Packages role and primary call it. It must never write to a replica's binary log, or enable an event that is not
// known to have been enabled.
package scheduledevents
