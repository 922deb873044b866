// Package disconnect names, counts and logs the reasons for which the data server closes a connection.
package disconnect

import (
	"fmt"
	"strings"

	"github.com/rs/zerolog"
)

// Reason says why a session is closed. The zero value means that it stays open.
type Reason int

// The reasons.
const (
	None       Reason = iota
	PeerHangup        // the client disconnected, or the connection failed
	Quit              // QUIT
	Killed            // CLIENT KILL
	ACLChange         // the user was deleted or lost access to a subscribed channel
	Idle              // the timeout directive
	NoAuth            // the client did not authenticate in time
	MaxClients        // maxclients
	ProtocolError
	HTTP       // see [resp.IsHTTP]
	QueryLimit // client-query-buffer-limit
	HardLimit  // client-output-buffer-limit
	SoftLimit
	Evicted      // maxmemory-clients
	Demoted      // the client was blocked or writing when the server was demoted
	AOFFailure   // the client's write did not reach the AOF
	Deposed      // no-loss mode: another server became master
	Unconfirmed  // no-loss mode: in-sync replicas did not acknowledge in time
	ReplicaReply // a replica sent a command that produces a reply
	Replication  // replication.Node dropped a replica or the master link
	Heartbeats   // the client subscribed to heartbeats, or tried to
	Tunnel       // the connection has become a tunnel
	Shutdown
	numReasons
)

// reasons gives the INFO name, log level and log message of each reason. Reasons that a client
// can trigger at will, or that can affect thousands of clients together, are logged only at loglevel
// verbose.
var reasons = [numReasons]struct {
	name  string
	level zerolog.Level
	text  string
}{
	PeerHangup:    {"hung_up", zerolog.DebugLevel, "Client closed connection"},
	Quit:          {"quit", zerolog.DebugLevel, "Client quit"},
	Killed:        {"killed", zerolog.DebugLevel, "Client closed by CLIENT KILL"},
	ACLChange:     {"user_changed", zerolog.DebugLevel, "Closing client whose user lost a permission"},
	Idle:          {"idle", zerolog.DebugLevel, "Closing idle client"},
	NoAuth:        {"not_logged_in", zerolog.DebugLevel, "Closing unauthenticated client"},
	MaxClients:    {"maxclients", zerolog.DebugLevel, "Closing client beyond maxclients"},
	ProtocolError: {"protocol_error", zerolog.DebugLevel, "Closing client after a protocol error"},
	HTTP:          {"http", zerolog.DebugLevel, "Closing client that sent an HTTP request"},
	QueryLimit:    {"query_buffer_limit", zerolog.WarnLevel, "Closing client that reached max query buffer length"},
	HardLimit:     {"output_buffer_hard_limit", zerolog.WarnLevel, "Client scheduled to be closed ASAP for overcoming of output buffer limits."},
	SoftLimit:     {"output_buffer_soft_limit", zerolog.WarnLevel, "Client scheduled to be closed ASAP for overcoming of output buffer limits."},
	Evicted:       {"evicted", zerolog.InfoLevel, "Evicting client"},
	Demoted:       {"demoted", zerolog.DebugLevel, "Closing blocked client: this master was demoted to replica"},
	AOFFailure:    {"not_on_disk", zerolog.DebugLevel, "Closing client whose write is not on disk"},
	Deposed:       {"deposed", zerolog.DebugLevel, "Closing client: this server is no longer the master"},
	Unconfirmed:   {"unconfirmed", zerolog.DebugLevel, "Closing client: too few in-sync replicas acknowledged its command"},
	ReplicaReply:  {"replica_talked", zerolog.WarnLevel, "Replica sent a command that has a reply, disconnecting it"},
	Replication:   {"replication", zerolog.DebugLevel, "Closing replication connection"},
	Heartbeats:    {"heartbeats", zerolog.DebugLevel, "Client asked for heartbeats"},
	Tunnel:        {"tunnel", zerolog.DebugLevel, "Proxy opened a tunnel"},
	Shutdown:      {"shutdown", zerolog.DebugLevel, "Closing client: the server is shutting down"},
}

// String returns the reason's name in INFO and the log file.
func (r Reason) String() string { return reasons[r].name }

// LogLine returns the level and the message with which a disconnection is logged.
func (r Reason) LogLine() (zerolog.Level, string) { return reasons[r].level, reasons[r].text }

// Counts holds the number of disconnections for each reason.
type Counts [numReasons]uint64

// String formats the counts for INFO, such as "quit=3,killed=1".
func (c *Counts) String() string {
	var all []string
	for reason := None + 1; reason < numReasons; reason++ {
		if c[reason] > 0 {
			all = append(all, fmt.Sprintf("%s=%d", reason, c[reason]))
		}
	}
	return strings.Join(all, ",")
}
