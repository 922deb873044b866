package failover

import "github.com/vedette-ha/vedette/internal/info"

// Aliases of the types that describe a data server, which package diagnosis and the CLI tools also use.
type (
	// Info is a parsed INFO reply.
	Info = info.Server
	// Addr is an announced host and port. It is compared as text; see [Resolved] for host names.
	Addr = info.Addr
	// Role is the role field of INFO.
	Role = info.Role
	// Ack is the offset that a replica has acknowledged to its master.
	Ack = info.Ack
	// Standing is a data server's state in no-loss mode.
	Standing = info.Standing
	// Copy identifies a member of the in-sync set.
	Copy = info.Copy
	// ShardStanding is the state of a Redis Cluster node whose failovers the sentinels run.
	ShardStanding = info.ShardStanding
	// SlotWish is a master's request for a slot transfer or a new epoch.
	SlotWish = info.SlotWish
)

// The values of [Role].
const (
	RoleUnknown  = info.RoleUnknown
	RoleMaster   = info.RoleMaster
	RoleSlave    = info.RoleSlave
	RoleSentinel = info.RoleSentinel
)

// ParseAddr parses host:port, with a port from 1 to 65535.
func ParseAddr(s string) (Addr, error) { return info.ParseAddr(s) }

// ParseCopy parses host:port=id.
func ParseCopy(s string) (Copy, bool) { return info.ParseCopy(s) }

// IsCopyID reports whether s is a valid copy ID, which identifies one server's copy of the dataset in
// no-loss mode.
func IsCopyID(s string) bool { return info.IsCopyID(s) }
