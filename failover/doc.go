// Package failover decides; it does not act.
//
// Two things live here. [Agreed] is what all sentinels of a cluster agree on: the
// monitored masters and their settings, the current address and config-epoch of
// each, the known replicas, who may fail over what and how far that has come, and
// the history. It is a plain value whose Apply is deterministic; the caller puts it
// behind a Raft log. [Machine] is what one sentinel believes: which instances answer,
// which peers say a master is down, what its own failover is waiting for.
// [Machine.Step] takes one Event (a clock tick, a reply, a committed command) and
// returns the Actions it calls for. The caller does the I/O and feeds the outcome
// back in as further Events.
//
// The package starts no goroutine, reads no clock, draws no random number, opens no
// socket and takes no lock: equal Events give equal Actions, so a bug report is a
// list of Events.
//
// The words used here, each with one meaning:
//
//   - watch: one monitored master with its replicas and the sentinels that watch it too. Master
//     and replicas together are a set.
//   - node: a data server of a watch, whatever its role is at the moment.
//   - probe: a node that may belong to the set. It is asked, but clients are not told of it.
//   - sight: another sentinel as seen by one watch: whether it answers, and whether it
//     says that the master is down.
//   - claim: the right to fail a master over, given by the log to one sentinel, the claimant.
//   - stand: how far a failover was when a sentinel proposed its next step. The log rejects
//     the step if the failover has moved on.
//   - run: what the claimant keeps in memory while it carries out its failover.
//   - hold: a reason not to start an automatic failover: a pause, failover-min-interval, a
//     script's veto.
//   - copy: in no-loss operation, the data of a master as one server holds them.
//   - adrift: the state of a sentinel that follows Redis's sentinels, because it is alone
//     among them and has no quorum.
//
// Files, in reading order:
//
//   - the agreed state: addr.go, settings.go, command.go, agreed.go, agreed_masters.go,
//     agreed_failover.go;
//   - the input and output of a Machine: event.go, action.go;
//   - the Machine: machine.go, which routes events, and instance.go, which has the fields;
//   - a failover, step by step: discovery.go, detection.go, odown.go, claim.go, run.go, select.go,
//     promote.go, coordinate.go, reconfigure.go, repair.go, record.go;
//   - which data survive: agreed_lineage.go, positions.go, newest.go, confirm.go, guard.go, left.go;
//   - no-loss operation: copies.go for the log, safeguard.go for the servers, recovered.go;
//   - what SENTINEL commands show: view.go, facts.go.
//
// Each other file is about one special case, which its first comment describes.
//
// A new command of the log is a struct with its methods in the file of its subject and a line
// in the list of command.go.
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/
package failover
