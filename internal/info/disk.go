package info

// Room says whether a server's disk has room for more writes. The values are sent in INFO and in ACKs.
type Room uint8

// The values of [Room].
const (
	RoomOK         Room = iota
	RoomReclaiming      // none now, but the server is freeing space
	RoomNone
)

// minDiskMaxmemory holds the replication backlog of the reference deployment, and as much data.
const minDiskMaxmemory = 32 << 20

// DatasetLimit returns the largest dataset for a server that may use capacity bytes of a disk.
//
// An AOF needs its base, the next base, the writes during a rewrite twice, and room to grow between rewrites. A
// server with only save points needs the old file, the new one and a rescue file. One without persistence stores a
// full sync and a rescue file.
func DatasetLimit(capacity int64, aof, savePoints bool) int64 {
	switch {
	case aof && savePoints:
		return capacity / 5
	case aof:
		return capacity / 4
	case savePoints:
		return capacity / 3
	}
	return capacity / 2
}

// DiskMaxmemory is like [SafeMaxmemory] for the servers' disks. Servers on one file system share it.
func DiskMaxmemory(servers []*Server) (bytes int64, smallest int) {
	type disk struct{ host, id string }
	sharing := map[disk]int64{}
	for _, s := range servers {
		if s.Placement.HostID != "" {
			sharing[disk{s.Placement.HostID, s.DiskID}]++
		}
	}
	smallest = -1
	for i, s := range servers {
		share := s.DiskLimit / max(sharing[disk{s.Placement.HostID, s.DiskID}], 1)
		n := max(share>>20<<20, minDiskMaxmemory)
		if s.DiskLimit > 0 && (smallest < 0 || n < bytes) {
			bytes, smallest = n, i
		}
	}
	return bytes, smallest
}
