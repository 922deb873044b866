package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Before a full sync replaces its dataset, a replica compares its replication history (lineage) with
// the master's. If the master lacks some of the replica's writes, the replica first backs up its data
// to a rescue file. A replica monitored by sentinels also needs permission to proceed (see
// guard.permit).

var (
	errMasterLacksData = errors.New("the master lacks writes that this replica has")
	errHistoryChanged  = errors.New("the master's replication ID changed during the handshake")
)

// refusalLinger is how long a replica stays connected to a Redis master that it has rejected, so that
// sentinels can discover the replica in that master's INFO.
const refusalLinger = 2 * time.Second

// queryLineage fetches the master's replication history, which the PSYNC reply does not include. A
// Vedette master that lacks local writes is rejected here, before it starts a snapshot.
func (h *handshake) queryLineage() error {
	if h.local.Empty && !h.guarded && h.noLossCommand == nil || h.failover {
		return nil
	}
	s, err := h.request("REPLCONF", "lineage", h.local.String())
	if err != nil {
		return err
	}
	history, offer, _ := strings.Cut(strings.TrimPrefix(s, "+"), " ")
	if h.master = lineage.Parse(history); h.master.Known() {
		if p := h.seeks.plan(h.local, h.master, offer); p != nil && h.replID != "" {
			h.seek, h.replID, h.offset = p, ReplID(p.chain.ID()), p.to
		}
		return h.checkReplicaGuard()
	}
	return h.queryLineageFromInfo()
}

// queryLineageFromInfo derives the master's replication history from INFO, for a master that does not
// support REPLCONF lineage.
func (h *handshake) queryLineageFromInfo() error {
	s, err := h.request("INFO", "replication")
	if err != nil {
		return err
	}
	size, ok := resp.ParseInt([]byte(strings.TrimPrefix(s, "$")))
	if !ok || s[0] != '$' || size < 0 || size > info.Longest {
		h.logf(Notice, "(Non critical) Master does not report its replication history: %.100s", s)
		return nil
	}
	text := make([]byte, size+int64(len("\r\n")))
	if _, err := io.ReadFull(h.br, text); err != nil {
		return err
	}
	f := info.Map(string(text))
	d := lineage.FromInfo(f["master_replid"], f["master_replid2"],
		info.Int(f["master_repl_offset"], -1), info.Int(f["second_repl_offset"], -1))
	// Round-trip through Parse to validate the replication IDs, which will be persisted.
	h.master = lineage.Parse(d.String())
	return nil
}

// acceptFullSync checks whether the snapshot that the master has announced may replace the local data;
// see checkReplicaGuard.
func (h *handshake) acceptFullSync(ctx context.Context, full *FullSync) error {
	if id := string(full.ReplID); h.master.Chain.ID() != id {
		h.master.Chain, h.ancestryUnknown = lineage.Root(id), !h.master.Known()
	}
	h.master.Offset, h.master.Written = int64(full.Offset), int64(full.Offset)
	full.Dataset = new(h.master)
	if h.behind && !h.master.Contains(h.local) {
		return errHistoryChanged
	}
	if h.checkReplicaGuard() == nil {
		return nil
	}
	select {
	case <-ctx.Done():
	case <-time.After(refusalLinger):
	}
	return errMasterLacksData
}

// checkReplicaGuard returns an error unless the master has all of this replica's writes, or a sentinel
// or operator has permitted the sync.
func (h *handshake) checkReplicaGuard() error {
	permit := h.permit.Load()
	hasAllWrites := !h.damaged && h.master.Contains(h.local)
	if !h.guarded || hasAllWrites || permit == anyMaster || permit == ReplID(h.master.Chain.ID()) {
		return nil
	}
	h.refused.Store(true)
	if h.damaged {
		h.logf(Notice, "Waiting for the sentinels to confirm MASTER %s before its dataset replaces the damaged files", h.addr)
		return errMasterLacksData
	}
	h.logf(Warning, "MASTER %s lacks writes that this replica has (its dataset is %s). Keeping the data until the "+
		"sentinels decide. To discard them, send REPLICAOF %s %d", h.addr, lineage.Compare(h.master, h.local), h.host, h.port)
	return errMasterLacksData
}

// needsRescue reports whether to back up the local data because the full sync would discard writes that
// the master lacks. It returns false if no sentinel monitors this server and its dataset is unrelated
// to the master's, because that is the normal way to join a replica set.
func (h *handshake) needsRescue() bool {
	switch {
	case h.local.Empty || h.master.Contains(h.local):
		return false
	case h.monitored || lineage.Compare(h.local, h.master) != lineage.Unrelated:
		return true
	}
	return h.local.Written > 0 && (h.ancestryUnknown || h.permit.Load() != anyMaster)
}

// saveRescueFile saves the local dataset, if necessary, before the received snapshot replaces it.
func (h *handshake) saveRescueFile(ctx context.Context, full *FullSync) error {
	if !h.needsRescue() {
		return nil
	}
	full.discardsWrites = true
	bytes := Offset(h.master.Lacks(h.local))
	if h.waiver.covers(h.local, h.master, h.term) {
		h.logf(Notice, "Discarding %d bytes of unacknowledged writes without a rescue file: every failover since was lossless", bytes)
		return nil
	}
	if h.opt.Alone != nil {
		h.opt.Alone(bytes)
	}
	if h.opt.Rescue == nil {
		return nil
	}
	saving, done := context.WithCancel(ctx)
	var keepAlive sync.WaitGroup
	keepAlive.Go(func() { full.Conn.KeepAlive(saving) })
	err := h.opt.Rescue(ctx, bytes)
	done()
	keepAlive.Wait()
	if err != nil {
		return fmt.Errorf("%w: %w", errRescueFailed, err)
	}
	return nil
}

var errRescueFailed = errors.New("cannot write the rescue file")
