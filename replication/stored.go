package replication

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/resp"
)

// A replica whose AOF has filled its disk must delete it before it can write a new one. While a replica lacks room,
// the master therefore announces "STORED:offset copy-id …" as the argument of a REPLCONF GETACK, which Redis and older
// versions ignore. Its own AOF and the in-sync set have the stream up to that offset. The IDs are those of the members,
// which must keep their files. No other replica can join before it has acknowledged the announcement.
// A replica that has no space for a full sync gets no stream, and asks with REPLCONF stored before its next attempt.
const (
	storedPrefix   = "STORED:"
	storedInterval = time.Second
)

// storedState is what a master has last announced, or a replica has received.
type storedState struct {
	announcedAt time.Time
	received    bool
	offset      Offset
	asks        bool // the last attempt had no space for the snapshot
}

// announceStored runs on every tick.
func (n *Node) announceStored(now time.Time) {
	lacksRoom := func(r *Replica) bool { return r.state == Online && r.room == info.RoomNone }
	if now.Sub(n.disk.stored.announcedAt) < storedInterval || !slices.ContainsFunc(n.replicas, lacksRoom) || !n.mayAppendPeriodic(now) {
		return
	}
	text, ok := n.DescribeStored()
	if ok && n.control.append(n.stream, string(resp.AppendCommandString(nil, "REPLCONF", "GETACK", storedPrefix+text))) {
		n.disk.stored.announcedAt = now
	}
}

// DescribeStored returns "offset copy-id …", unless this server cannot vouch for the data as a master.
func (n *Node) DescribeStored() (text string, ok bool) {
	if !n.IsMaster() || n.Gated() || n.opt.AOFOffset == nil || n.disk.room != info.RoomOK {
		return "", false
	}
	offset, complete := n.opt.AOFOffset()
	k := &n.noLoss
	if !complete || (k.enabled && (k.term == 0 || k.committedSize() <= k.minReplicas)) {
		return "", false
	}
	if k.enabled {
		offset = min(offset, n.Confirmed())
	}
	words := []string{strconv.FormatInt(int64(offset), 10)}
	for _, m := range k.members {
		words = append(words, m.ID)
	}
	return strings.Join(words, " "), true
}

// noteStored handles an announcement. Without appendfsync always, a member does not vouch for its files.
func (n *Node) noteStored(text string) {
	words := strings.Split(text, " ")
	offset, err := strconv.ParseInt(words[0], 10, 64)
	members := words[1:]
	mustKeep := n.noLoss.enabled && (len(members) == 0 || (n.conf.Durable && slices.Contains(members, n.noLoss.copyID)))
	n.disk.stored.offset, n.disk.stored.received = Offset(offset), err == nil && !mustKeep
}

// queryStored asks for the announcement, if necessary. An error reply leaves it empty.
func (h *handshake) queryStored() error {
	if !h.asksStored {
		return nil
	}
	reply, err := h.request("REPLCONF", "stored", "*")
	if text, ok := strings.CutPrefix(reply, "+"); ok {
		h.stored = text
	}
	return err
}

// noteStoredAfter handles the announcement that an attempt has received, if that had no space for the snapshot. The
// files may end in writes that the master lacks only if those were never acknowledged.
func (n *Node) noteStoredAfter(a *Attempt, err error) {
	s := &n.disk.stored
	s.asks = errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	currentTerm := !n.noLoss.enabled || (a.term != 0 && a.term >= n.noLoss.highestTerm)
	if !s.asks || !currentTerm || (!a.master.Contains(a.local) && !a.waiver.covers(a.local, a.master, a.term)) {
		return
	}
	n.noteStored(a.stored)
	shared, related := lineage.Shared(a.local, a.master)
	s.received = s.received && related && int64(s.offset) >= min(shared, a.local.Written)
	s.offset = n.stream.Offset()
}

// TakeStored reports whether the master has announced, since the last call, that the set does not depend on this
// replica's files if they end by the returned offset. That holds only until this replica acknowledges more.
func (n *Node) TakeStored() (offset Offset, ok bool) {
	s := &n.disk.stored
	ok, s.received = s.received && !n.IsMaster(), false
	return s.offset, ok
}
