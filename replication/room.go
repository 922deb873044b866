package replication

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/info"
)

// A replica whose disk lacks room appends "ROOM state" to its ACKs, so that the master can stop adding data while
// deletions still fit on enough copies. Older masters ignore the option, and older replicas count as having room.

// Rooms counts a master's replicas by the state of their disks. It omits distant standbys.
type Rooms struct {
	OK, None   int
	Reclaiming int // only those that writes may wait for; the others count as None
	Absent     int // members of the in-sync set that are not connected, as just after a failover
	Needed     int // how many must store a write
}

// SetRoom records the state of this server's disk, and tells its master.
func (n *Node) SetRoom(room info.Room) {
	n.disk.room = room
	n.SendAck()
}

// appendRoom appends the ROOM option to the arguments of an ACK, if it applies.
func (n *Node) appendRoom(args []string) []string {
	if n.disk.room == info.RoomOK {
		return args
	}
	return append(args, "ROOM", strconv.Itoa(int(n.disk.room)))
}

// Rooms returns what the replicas have last reported.
func (n *Node) Rooms() Rooms {
	rooms := Rooms{Needed: n.noLoss.minReplicas}
	for _, r := range n.replicas {
		switch {
		case r.state != Online || r.standby.is:
		case r.room == info.RoomOK:
			rooms.OK++
		case r.room == info.RoomReclaiming && !n.noLoss.isOutsider(r):
			rooms.Reclaiming++
		default:
			rooms.None++
		}
	}
	for _, m := range n.noLoss.members {
		if m.ID != n.noLoss.copyID && n.replicaByCopyID(m.ID) == nil {
			rooms.Absent++
		}
	}
	return rooms
}
