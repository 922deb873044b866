package replication

import (
	"fmt"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// AppendInfo appends the lines of INFO replication, without the section's heading.
func (n *Node) AppendInfo(b []byte, now time.Time) []byte {
	if n.IsMaster() {
		b = append(b, "role:master\r\n"...)
	} else {
		b = append(b, "role:slave\r\n"...)
		b = n.appendLinkInfo(b, now)
	}
	b = fmt.Appendf(b, "connected_slaves:%d\r\n", len(n.replicas))
	if n.conf.MinReplicas > 0 && n.conf.MaxLag > 0 {
		b = fmt.Appendf(b, "min_slaves_good_slaves:%d\r\nmin_slaves_to_write:%d\r\n", n.GoodReplicas(now), n.conf.MinReplicas)
	}
	for i, r := range n.replicas {
		b = append(n.appendInSyncStatus(r.appendInfo(b, i, now), r), "\r\n"...)
	}
	b = fmt.Appendf(b, "connected_observers:%d\r\n", len(n.consumers)-len(n.replicas))
	b = fmt.Appendf(b, "master_failover_state:%s\r\n", n.failover.state)
	b = appendThrottledBy(n.stream.appendInfo(b), n.replicas, now)
	if n.IsMaster() && n.restore.id == n.stream.id {
		b = append(b, "vedette_restored:1\r\n"...)
	}
	return n.appendNoLossInfo(b, now)
}

func (r *Replica) appendInfo(b []byte, i int, now time.Time) []byte {
	ip, port := r.Addr()
	lag := int64(0)
	if r.state == Online {
		lag = wholeSeconds(r.lag(now))
	}
	return fmt.Appendf(b, "slave%d:ip=%s,port=%d,state=%s,offset=%d,lag=%d",
		i, ip, port, r.state, r.ackOffset, lag)
}

func (n *Node) appendLinkInfo(b []byte, now time.Time) []byte {
	l := &n.link
	state := n.LinkState()
	up, lastIO := "down", int64(-1)
	if state == LinkConnected {
		up, lastIO = "up", wholeSeconds(now.Sub(l.lastIO))
	}
	read, applied := l.readOffset, n.stream.Offset()
	if !l.cached && state != LinkConnected {
		// Redis reports offset 1 for a replica that has no state for a partial resync (no "cached
		// master").
		read, applied = 1, 1
	}
	transfer := 0
	if state == LinkTransfer {
		transfer = 1
	}
	b = fmt.Appendf(b, "master_host:%s\r\nmaster_port:%d\r\nmaster_link_status:%s\r\n"+
		"master_last_io_seconds_ago:%d\r\nmaster_sync_in_progress:%d\r\n"+
		"slave_read_repl_offset:%d\r\nslave_repl_offset:%d\r\n",
		l.host, l.port, up, lastIO, transfer, max(read, applied), applied)
	if state == LinkTransfer {
		b = n.appendTransferInfo(b, now)
	}
	if state != LinkConnected {
		down := int64(-1)
		if !l.downSince.IsZero() {
			down = wholeSeconds(now.Sub(l.downSince))
		}
		b = fmt.Appendf(b, "master_link_down_since_seconds:%d\r\n", down)
		if l.lastError.text != "" {
			b = fmt.Appendf(b, "master_link_error:%s\r\n", l.lastError.text)
		}
		if l.failedSyncs > 0 {
			b = fmt.Appendf(b, "master_sync_failures:%d\r\nmaster_sync_retry_in_seconds:%d\r\n", l.failedSyncs, max(0, wholeSeconds(l.nextTry.Sub(now))))
		}
	}
	return fmt.Appendf(b, "slave_priority:%d\r\nslave_read_only:%d\r\nreplica_announced:%d\r\n",
		n.priority(), bit.Of(n.conf.ReadOnly), bit.Of(n.conf.Announced))
}

func (n *Node) appendTransferInfo(b []byte, now time.Time) []byte {
	var read, total int64
	at := now
	switch {
	case n.link.attempt != nil:
		read, total, at = n.link.attempt.Progress()
	case n.link.loading != nil:
		read, total = n.link.loading.Size, n.link.loading.Size
	}
	percent := 0.0
	if total != 0 {
		percent = 100 * float64(read) / float64(total)
	}
	return fmt.Appendf(b, "master_sync_total_bytes:%d\r\nmaster_sync_read_bytes:%d\r\n"+
		"master_sync_left_bytes:%d\r\nmaster_sync_perc:%.2f\r\nmaster_sync_last_io_seconds_ago:%d\r\n",
		total, read, total-read, percent, max(0, wholeSeconds(now.Sub(at))))
}

func (s *Stream) appendInfo(b []byte) []byte {
	firstByte, length := int64(0), int64(0)
	if s.active {
		firstByte, length = int64(s.ring.first)+1, int64(s.ring.end-s.ring.first)
	}
	return fmt.Appendf(b, "master_replid:%s\r\nmaster_replid2:%s\r\nmaster_repl_offset:%d\r\n"+
		"second_repl_offset:%d\r\nrepl_backlog_active:%d\r\nrepl_backlog_size:%d\r\n"+
		"repl_backlog_first_byte_offset:%d\r\nrepl_backlog_histlen:%d\r\nvedette_written_offset:%d\r\n"+
		"vedette_retained_bytes:%d\r\n",
		s.id, s.id2.orZeros(), s.ring.end, s.secondOffset(), bit.Of(s.active), s.size, firstByte, length, s.written, s.retained())
}

// WriteRole writes the reply to ROLE.
func (n *Node) WriteRole(w *resp.Writer) {
	if !n.IsMaster() {
		offset := int64(-1)
		if n.link.state == LinkConnected {
			offset = int64(n.stream.Offset())
		}
		w.Array(5)
		w.BulkString("slave")
		w.BulkString(n.link.host)
		w.Int(int64(n.link.port))
		w.BulkString(n.LinkState().String())
		w.Int(offset)
		return
	}
	w.Array(3)
	w.BulkString("master")
	w.Int(int64(n.stream.Offset()))
	w.Array(n.countOnline(func(*Replica) bool { return true }))
	for _, r := range n.replicas {
		if r.state != Online {
			continue
		}
		ip, port := r.Addr()
		w.Array(3)
		w.BulkString(ip)
		w.BulkString(strconv.Itoa(port))
		w.BulkString(strconv.FormatInt(int64(r.ackOffset), 10))
	}
}
