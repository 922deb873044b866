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

// Before a full synchronization replaces its data, a replica compares them with the master's. If the
// master lacks some of its writes, a monitored replica needs a permit, and any replica saves a rescue
// file.

var errMasterLacksData = errors.New("the master lacks writes that this replica has")

// refusalLinger is how long a replica stays connected to a Redis master that it refuses: long enough
// for the sentinels to find it in that master's INFO.
const refusalLinger = 2 * time.Second

// askLineage learns the master's history, which the reply to PSYNC does not include. A Vedette master
// that lacks our writes is refused here, before it makes a snapshot.
func (h *handshake) askLineage() error {
	if h.own.Empty && !h.guarded && h.meets == nil || h.failover {
		return nil
	}
	s, err := h.request("REPLCONF", "lineage", "?")
	if err != nil {
		return err
	}
	if h.master = lineage.Parse(strings.TrimPrefix(s, "+")); h.master.Known() {
		return h.mayReplace()
	}
	return h.askInfo()
}

// askInfo reads the history of a master that does not know REPLCONF lineage.
func (h *handshake) askInfo() error {
	s, err := h.request("INFO", "replication")
	if err != nil {
		return err
	}
	size, ok := resp.ParseInt([]byte(strings.TrimPrefix(s, "$")))
	if !ok || s[0] != '$' || size < 0 || size > info.Longest {
		h.logf(Notice, "(Non critical) Master does not tell its history: %.100s", s)
		return nil
	}
	text := make([]byte, size+int64(len("\r\n")))
	if _, err := io.ReadFull(h.br, text); err != nil {
		return err
	}
	f := info.Map(string(text))
	d := lineage.FromInfo(f["master_replid"], f["master_replid2"],
		info.Int(f["master_repl_offset"], -1), info.Int(f["second_repl_offset"], -1))
	h.master = lineage.Parse(d.String()) // validates the IDs, which go into our files
	return nil
}

// acceptFullSync applies the replica guard to the snapshot that the master has announced.
func (h *handshake) acceptFullSync(ctx context.Context, full *FullSync) error {
	if id := string(full.ReplID); h.master.Chain.ID() != id {
		h.master.Chain, h.ancestryUnknown = lineage.Root(id), !h.master.Known()
	}
	h.master.Offset, h.master.Written = int64(full.Offset), int64(full.Offset)
	full.Dataset = h.master
	if h.mayReplace() == nil {
		return nil
	}
	select {
	case <-ctx.Done():
	case <-time.After(refusalLinger):
	}
	return errMasterLacksData
}

// mayReplace is the replica guard: it returns an error unless the master holds all our writes, or the
// sentinels or an operator have ordered us to follow it.
func (h *handshake) mayReplace() error {
	permit := h.permit.Load()
	if !h.guarded || h.master.Contains(h.own) || permit == anyMaster || permit == ReplID(h.master.Chain.ID()) {
		return nil
	}
	h.refused.Store(true)
	h.logf(Warning, "MASTER %s lacks writes that this replica has (its dataset is %s). Keeping the data until the "+
		"sentinels decide. To discard them, send REPLICAOF %s %d", h.addr, lineage.Compare(h.master, h.own), h.host, h.port)
	return errMasterLacksData
}

// needsRescue reports whether the full synchronization discards writes that the master lacks. It is
// false for an unmonitored server that is told to give up an unrelated dataset: that is how a server
// joins a set.
func (h *handshake) needsRescue() bool {
	switch {
	case h.own.Empty || h.master.Contains(h.own):
		return false
	case h.monitored || lineage.Compare(h.own, h.master) != lineage.Unrelated:
		return true
	}
	return h.own.Written > 0 && (h.ancestryUnknown || h.permit.Load() != anyMaster)
}

// rescue saves our data, if need be, before the received snapshot replaces them.
func (h *handshake) rescue(ctx context.Context, full *FullSync) error {
	if !h.needsRescue() {
		return nil
	}
	full.discards = true
	bytes := Offset(h.master.Lacks(h.own))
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
		return fmt.Errorf("%w: %w", errNoRescue, err)
	}
	return nil
}

var errNoRescue = errors.New("cannot write the rescue file")
