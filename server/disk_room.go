package server

import (
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/diskroom"
)

// roomHost adapts the server to diskroom.Host.
type roomHost struct{ s *Server }

func (h roomHost) Supervised() bool     { return h.s.gate.Supervised() && !h.s.disk.Virtual() }
func (h roomHost) DatasetMemory() int64 { return h.s.space.Used() }
func (h roomHost) ApplyActions()        { h.s.replicator.Apply() }

var (
	errDiskFull = resp.NewError("MISCONF The master's disk has no room for more data, and a replica is expected to replace it")
	errNoRoom   = resp.NewError(proxymsg.NoRoom + " for more data. Delete keys, or enlarge the disks")
)

// diskConditions returns why a master's disk, or those of its replicas, cannot take writes. A failed snapshot leaves
// a supervised server able to delete keys, which may be the only way to make the next one fit.
func (s *Server) diskConditions() admission.State {
	verdict := s.disk.Room.Verdict()
	state := admission.DiskFull.If(verdict == diskroom.Yield) | admission.NoRoom.If(verdict == diskroom.Refuse)
	switch {
	case s.snap.WriteErr() == nil:
		return state
	case s.aof.Err() == nil && s.gate.Supervised():
		return state | 1<<admission.DiskFull
	}
	return state | 1<<admission.DiskFailed
}

// lacksRoom reports whether this server tells the sentinels that its disk is full. A master does not if no failover
// would help, because its clients can still read and delete.
func (s *Server) lacksRoom() bool {
	if s.isReplica() {
		return s.disk.Room.Room() == info.RoomNone
	}
	return s.disk.Room.Verdict() == diskroom.Yield
}

// retentionSpace returns the dataset's size, and the free space that the stream for absent replicas may use.
func (s *Server) retentionSpace() (dataset, free int64) {
	if s.disk.Room.Tight() {
		return s.space.Used(), 0
	}
	return s.space.Used(), s.disk.Free()
}

// appendRoomInfo appends the fields of INFO persistence from which sentinels derive maxmemory and report a full disk.
func (s *Server) appendRoomInfo(b []byte) []byte {
	if s.gate.Supervised() || s.cfg.MaxMemoryAuto > 0 || s.cfg.FollowMemoryLimit {
		b = s.disk.AppendLimit(b, s.aof.Usage().Size)
	}
	if room := s.disk.Room.Room(); room != info.RoomOK {
		b = info.Append(b, "vedette_disk_room", int(room))
	}
	return b
}
