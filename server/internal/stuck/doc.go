// Package stuck is the data server's part in containing a request that blocks the event loop. It names that request
// for heartbeats ([Tracker]), refuses those that the sentinels have quarantined ([Filter]), and ends the process if the
// request outlasts a shutdown signal or an order to restart ([Terminator]).
//
// The sentinels make the decisions; see "Stuck requests" in failover/DESIGN.md.
package stuck
