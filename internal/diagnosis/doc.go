// Package diagnosis turns the observed state of a replica set or Redis Cluster into findings:
// human-readable descriptions of faults, each with a remedy.
//
//	findings := diagnosis.Diagnose(&facts) // most severe first; empty if healthy
//
// [Facts] is a snapshot of a replica set: one sentinel's view, each server's INFO, and connection
// errors. That sentinel is called the reporting sentinel. The command-line tools add what they learn by
// querying the servers directly. SENTINEL WHY and CKQUORUM, `vedette status`, the dashboard, metrics
// and alerts all show these findings.
//
// kinds.go is the catalog of the kinds of findings.
//
// Each root cause yields one finding; its symptoms are suppressed. servers.go, server_info.go and
// sentinels.go check individual processes, and set.go derives the impact on the replica set. The
// package does no I/O and reads no clock.
package diagnosis
