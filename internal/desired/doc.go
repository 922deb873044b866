// Package desired models the settings and ACL users of a replica set. It performs no I/O.
//
// Redis replicates neither, so each server has its own, and a failover can change what clients see.
// [Compare] finds such drift. An operator can also record a [State] in the sentinels' Raft log, which
// the Raft leader then applies to every server.
//
//   - user.go: an ACL user in a form that can be edited and compared;
//   - settings.go: which settings matter, are secret, or belong to one server;
//   - server.go and drift.go: what a server has, and how servers differ;
//   - state.go, change.go and rotation.go: the desired state and the operator's changes to it;
//   - guard.go: changes that are refused because they would lock out or block clients;
//   - maxmemory.go: the limit that new servers get;
//   - plan.go: the commands that bring a server to the desired state;
//   - report.go: what sentinels tell tools, without secrets.
//
// Package remote reads and changes a server, and sentinel/internal/reconcile schedules that.
package desired
