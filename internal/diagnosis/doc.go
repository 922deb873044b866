// Package diagnosis turns the observed state of a replica set or Redis Cluster into findings:
// human-readable descriptions of faults, each with a remedy.
//
//	findings := diagnosis.Diagnose(&facts) // most severe first; empty if healthy
//
// The input is a [topology.Set] or a [Cluster]. SENTINEL WHY and CKQUORUM, `vedette status`, the dashboard,
// metrics and alerts all show these findings.
//
// kinds.go is the catalog of the kinds of findings.
//
// Checks only add findings: servers.go, server_info.go and sentinels.go check individual processes, and set.go
// derives the impact on the replica set. causes.go says which finding explains which, and [Fold] shows each effect
// under its cause. The package does no I/O and reads no clock.
package diagnosis
