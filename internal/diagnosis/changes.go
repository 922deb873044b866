package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/glob"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

const (
	// suspectFor is how long before a fault a change is cited.
	suspectFor = 10 * time.Minute
	// `status` and SENTINEL WHY list up to maxListedChanges from the last listedFor.
	maxListedChanges, listedFor = 5, time.Hour
)

// Key identifies a finding across diagnoses, as in [topology.History.Onsets].
func (f *Finding) Key() string { return f.Kind + " " + f.About }

// citeChange gives a problem the last change before it that can cause it.
func citeChange(set *topology.Set, f *Finding) {
	onset := set.At // by when the fault had begun
	if s := f.process.server; s != nil {
		onset = onset.Add(-s.Silent)
	}
	if first, known := set.Onsets[f.Key()]; known && first.Before(onset) {
		onset = first
	}
	for _, c := range set.Changes {
		if (c.Kind == topology.ChangeFailover || c.Kind == topology.ChangeRestart) && onset.Sub(c.At) > time.Minute {
			continue // their effects are immediate
		}
		if (f.Health > Healthy || f.AffectsClients) && !c.At.After(onset) && onset.Sub(c.At) <= suspectFor && canCause(set, &c, f) {
			if f.Change = &c; signals("NOAUTH")(f) && c.Text == "user default changed: off" {
				f.impact(f.Cause).Cause = "Clients cannot log in since the user default was disabled."
			}
			f.cite(fmt.Sprintf("Preceded by: %s (%s).", c.Describe(), human.Time(c.At)))
			return
		}
	}
}

func canCause(set *topology.Set, c *topology.Change, f *Finding) bool {
	what, nearby := c.Kind, f.About == "" || len(c.Addrs) == 0 || slices.Contains(c.Addrs, f.About)
	switch c.Kind {
	case topology.ChangeFailover: // it is the effect of a fault on the old master's host
		nearby = slices.Index(c.Addrs, f.About) == 1
	case topology.ChangeSetting:
		what, _, _ = strings.Cut(strings.TrimPrefix(c.Text, "sentinel option "), " ")
		fallthrough
	case topology.ChangeUser, topology.ChangeFlush:
		nearby = nearby || slices.Contains(c.Addrs, set.Master.Addr) && f.process.role != topology.RoleSentinel
	}
	if f.Is(KindDrift) {
		return strings.HasPrefix(strings.TrimPrefix(c.Text, "user "), f.topic+" ")
	}
	return nearby && slices.ContainsFunc(suspects(), func(s suspect) bool {
		return s.effect(f) && slices.ContainsFunc(strings.Fields(s.changes), func(pattern string) bool { return glob.Match(pattern, what) })
	})
}

// A suspect names the changes that can have an effect: kinds of changes, and patterns of settings.
type suspect struct {
	changes string
	effect  func(*Finding) bool
}

func suspects() []suspect {
	return []suspect{
		{"maxmemory maxmemory-policy restore", either(faults(KindMemoryFull, KindMemorySoon, KindHostMemoryFull), mention("of memory"), signals(info.SignalEviction, info.SignalMissRate))},
		{"maxclients", faults(KindClientsFull, KindConnectionsRejected)},
		{"timeout", signals(info.SignalIdleTimeout)},
		{"client-*-limit maxmemory-clients proto-max-bulk-len", either(faults(KindSlowReaders, KindFullSyncLoop), signals(info.SignalQueryBuffer, info.SignalEvicted, info.SignalProtocol))},
		{"repl-*", faults(KindFullSyncLoop, KindLinkBreaks, KindLinkDown, KindSlowReplica, KindLag)},
		{"replica-* slave-* *zone*", faults(KindIneligible, KindWritableReplica, KindReplicaAddress, KindZone)},
		{"min-* no-loss-*", faults(KindFewReplicas, KindNoSpareReplica, KindWritesBlocked, KindWritesFail)},
		{"*append* *aof-* save dir dbfilename", faults(KindNotDurable, KindDiskError, KindDiskSlow, KindDiskSoon, KindFileLost, KindNextStart)},
		{"user requirepass master* auth-* restart", either(faults(KindPassword, KindPermission, KindMasterAuth, KindAuthFailures, KindWritesFail, KindNotApplied), signals("NOPERM", info.SignalProxyLogin))},
		{"tls-* port bind protected-mode", either(faults(KindCertificate, KindTLSMismatch, KindNoConnections, KindProtectedMode), signals(info.SignalHandshake, info.SignalConnection))},
		{"quorum", faults(KindHighQuorum, KindNoMajority)},
		{"automatic", faults(KindPaused)},
		{"down-after-* fast-detection", faults(KindRepeatedFailovers, KindFlapping)},
		{"notify-keyspace-events hz io-threads *-max-* version failover", faults(KindSlowCommands, KindStalls, KindOverload, KindSlow)},
		{"flush restore restart failover", signals(info.SignalFailingCommand, info.SignalMissRate, info.SignalFlush)},
		{"restart version restore", faults(KindLoading, KindSyncing, KindLinkDown, KindStaleMaster, KindEmptyRestart, KindGuardWaiting, KindGuardRefusing, KindCertificate, KindNotDurable)},
		{"version", either(faults(KindExited, KindRestartLoop, KindIncompatible, KindDiverged, KindVersion), signals(info.SignalUnknownCommand))},
		{"failover", either(faults(KindMemoryFull, KindClientsFull, KindDiskSlow, KindAuthFailures), signals("NOPERM"))},
	}
}

// ListedChanges returns the changes that a summary shows, newest first. The last failover has its own line there.
// The last flush is listed however many changes have followed it.
func ListedChanges(now time.Time, changes []topology.Change) (list []topology.Change) {
	isFlush := func(c topology.Change) bool { return c.Kind == topology.ChangeFlush }
	for _, c := range changes {
		fits := len(list) < maxListedChanges || (isFlush(c) && !slices.ContainsFunc(list, isFlush))
		if fits && now.Sub(c.At) <= listedFor && c.Kind != topology.ChangeStart && c.Kind != topology.ChangeFailover {
			list = append(list, c)
		}
	}
	return list
}

// changeLines returns the listed changes for SENTINEL WHY.
func changeLines(f *topology.Set) (lines []string) {
	for _, c := range ListedChanges(f.At, f.Changes) {
		lines = append(lines, fmt.Sprintf("Change at %s: %s.", human.Time(c.At), c.Describe()))
	}
	return lines
}
