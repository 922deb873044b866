package sentinel

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/internal/history"
	"github.com/vedette-ha/vedette/sentinel/overview"
	"github.com/vedette-ha/vedette/sentinel/parse"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// Each sentinel builds a replica set's timeline from INFO and the Raft log, and sends it to its peers. It is not
// in the Raft log itself, because it must grow without a majority too, and no decision depends on it.

const (
	maxTimelineBytes = 1 << 20
	// maxTimelinesPerRound keeps timelines from delaying the PINGs to a peer.
	maxTimelinesPerRound = 16
	// The facts of a replica set have up to maxChangesInFacts from the last changesInFactsFor.
	maxChangesInFacts, changesInFactsFor = 20, 24 * time.Hour
	// Smaller differences between clocks cannot be told from the delay of a reply.
	minClockSkew = 2 * time.Second
)

func (lp *loop) recordChanges(name string, changes ...topology.Change) {
	if len(changes) > 0 && lp.m.Agreed().Master(name) != nil {
		lp.histories.Record(name, changes...)
	}
}

// recordServerChanges adds the start of a server, and the changes that it reports.
func (lp *loop) recordServerChanges(n *nodeLinks, previous *info.Server) {
	node, i := n.command.Node, &n.parsedInfo
	if node.IsSentinel() || i.RunID == "" || lp.m.Agreed().Master(node.Master) == nil {
		return
	}
	var changes []topology.Change
	addr, last := lp.m.Shown(node.Addr).String(), int64(0)
	if previous.RunID != i.RunID {
		changes = append(changes, topology.Change{ID: i.RunID, At: lp.s.opts.Wall(n.infoAt).Add(-i.Uptime), Kind: topology.ChangeStart,
			Text: "the server " + addr, Addrs: []string{addr}, Version: i.Version})
	} else if n := len(previous.Changes); n > 0 {
		last = previous.Changes[n-1].Number
	}
	for _, c := range i.Changes {
		if i.ClockSkew.Abs() >= minClockSkew {
			c.At = c.At.Add(-i.ClockSkew)
		}
		if c.Number > last {
			changes = append(changes, topology.Change{ID: fmt.Sprint(i.RunID, "-", c.Number), At: c.At, Kind: c.Kind, Text: c.Text, Addrs: []string{addr}, By: c.By})
		}
	}
	lp.recordChanges(node.Master, changes...)
}

// recordOwnStart adds the start of this sentinel, once it knows its address.
func (lp *loop) recordOwnStart(name string, set *setService) {
	if addr := lp.s.announcedAddr(); !set.startRecorded && addr != "" {
		set.startRecorded = true
		at := lp.s.opts.Wall(lp.s.started)
		lp.recordChanges(name, topology.Change{ID: fmt.Sprint(lp.s.id, "-", at.UnixMilli()), At: at, Kind: topology.ChangeStart,
			Text: "the sentinel " + addr, Addrs: []string{addr}, Version: strings.TrimSpace("Vedette " + lp.s.opts.Version)})
	}
}

// recordCommit adds the changes that a commit has made to the replicated state.
func (lp *loop) recordCommit(c quorum.Commit) {
	records := lp.m.Agreed().History
	if c.State == nil {
		records = records[max(0, len(records)-2):] // a commit may end one record and add another
	}
	for i := range records {
		lp.recordHistory(&records[i])
	}
	var texts []string
	switch body := c.Command.Body.(type) {
	case failover.Set:
		for _, e := range body.Edits {
			texts = append(texts, describeEdit(e))
		}
	case failover.Pause:
		texts = []string{"automatic failovers paused"}
	case failover.Resume:
		texts = []string{"automatic failovers resumed"}
	}
	for i, text := range texts {
		if c.Result.OK() {
			id := fmt.Sprint(c.Command.From, "-", c.Command.At.UnixNano(), "-", i)
			lp.recordChanges(c.Command.Master(), topology.Change{ID: id, At: c.Command.At, Kind: topology.ChangeSetting, Text: text})
		}
	}
}

// describeEdit shows a value only if it is a number or a keyword.
func describeEdit(e failover.Edit) string {
	value := strings.Join(e.Values, " ")
	if strings.HasPrefix(strings.ToLower(e.Option), "auth-") || !desired.MayShow(e.Option, value) {
		return "sentinel option " + e.Option + " changed"
	}
	return fmt.Sprintf("sentinel option %s set to %q", e.Option, value)
}

func (lp *loop) recordHistory(r *failover.Record) {
	old, target := lp.m.Shown(r.Old).String(), lp.m.Shown(r.Target).String()
	c := topology.Change{ID: fmt.Sprint("history-", r.ID, "-", r.Started.Unix())}
	switch {
	case r.Outcome == topology.Restored:
		c.At, c.Kind, c.Text, c.Addrs = r.Ended, topology.ChangeRestore, "the data of "+old+" was restored", []string{old}
	case !r.Switched.IsZero() && !topology.KeepsMaster(r.Outcome):
		c.At, c.Kind, c.Addrs = r.Switched, topology.ChangeFailover, []string{old, target}
		c.Text = fmt.Sprintf("%s failover from %s to %s", overview.KindOf(r), old, target)
	default:
		return
	}
	if !lp.histories.Has(r.Name, c.ID) {
		lp.recordChanges(r.Name, c)
	}
}

// shareTimelines sends each peer the timelines that have changed since it last got them, or since it connected.
func (lp *loop) shareTimelines(now time.Time) {
	budget := maxTimelinesPerRound
	for i := range lp.m.Agreed().Masters {
		name := lp.m.Agreed().Masters[i].Name
		lp.recordOwnStart(name, lp.serviceOf(name))
		set := lp.histories.Of(name)
		var text []byte
		for id, n := range lp.sentinels {
			if budget == 0 || !n.responsive || lp.peers[id].Foreign || !set.TakeUnsent(id, n.service.LinkedAt(), now) {
				continue
			}
			if text == nil {
				text, _ = json.Marshal(set.Timeline()) // Merge has checked the times
			}
			n.command.Send(nil, []any{"SENTINEL", "RAFT", "TIMELINE", lp.s.id, name, text}) // older versions reply with an error
		}
		if text != nil {
			budget--
		}
	}
}

// handleTimeline handles SENTINEL RAFT TIMELINE id name json.
func (c *session) handleTimeline(ctx context.Context, args [][]byte) error {
	var changes []topology.Change
	from, name := string(args[0]), string(args[1])
	if !parse.IsRunID(from) || len(args[2]) > maxTimelineBytes || json.Unmarshal(args[2], &changes) != nil {
		return resp.ErrSyntax
	}
	if !c.s.quorum.Credits(c.conn, from) {
		return resp.NewError(quorum.ReplyUnproven)
	}
	c.s.enqueuePeerReport(ctx, peerTimeline{from, name, changes})
	return c.ok(nil)
}

type peerTimeline struct {
	from, master string
	changes      []topology.Change
}

// historyFacts returns the recent changes of a replica set, and when its findings began.
func (lp *loop) historyFacts(f *topology.Set) topology.History {
	t := lp.histories.Of(f.Name)
	changes := t.Timeline().Recent(f.At.Add(-changesInFactsFor))
	return topology.History{Changes: changes[:min(len(changes), maxChangesInFacts)], Onsets: t.Onsets}
}

// noteOnsets diagnoses the replica sets, so that a finding cites no change that came after it.
func (lp *loop) noteOnsets(w ownFacts) {
	names := lp.m.Names()
	if len(names) > maxRefreshMasters {
		return
	}
	for _, name := range names {
		f := lp.facts(w, name)
		if f == nil {
			continue
		}
		onsets := map[string]time.Time{} // a new map, because facts share the old one
		for _, finding := range diagnosis.Diagnose(f) {
			if finding.Health > diagnosis.Healthy || finding.AffectsClients {
				onsets[finding.Key()] = cmp.Or(f.Onsets[finding.Key()], f.At)
			}
		}
		lp.histories.Of(name).Onsets = onsets
	}
}

// openHistory loads the saved charts and timelines into store. It returns nil with in-memory storage.
func (s *Sentinel) openHistory(store *history.Store) *history.File {
	if s.opts.Disk != nil {
		return nil
	}
	path := filepath.Join(s.opts.Config.Dir, fmt.Sprintf("vedette-history-%d.json", s.opts.Config.StorePort()))
	file := history.NewFile(path, s.files)
	if err := file.Load(store); err != nil {
		s.log.Info().Err(err).Str("file", path).Msg("cannot read the saved charts and changes: ignoring them")
	}
	return file
}

// snapshotHistory calls [history.Store.Snapshot] on the event loop. It returns nil during shutdown.
func (s *Sentinel) snapshotHistory(ctx context.Context, always bool) []history.SavedSet {
	var sets []history.SavedSet
	if s.do(ctx, func(lp *loop) { sets = lp.histories.Snapshot(lp.m.Names(), always) }) != nil {
		return nil
	}
	return sets
}
