package quorum

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"unicode"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// The subcommands of SENTINEL RAFT, by which sentinels of ours speak to each other
// on the sentinel port. HELLO is the question and the answer of two equals, and
// tells ours from Redis's, which know no such subcommand. JOIN takes an unformed
// sentinel into a cluster. PROPOSE and ASK go to the leader. CONNECT makes the
// connection a Raft stream.
const (
	subHello   = "HELLO"
	subJoin    = "JOIN"
	subPropose = "PROPOSE"
	subAsk     = "ASK"
	subConnect = "CONNECT"
)

// Bounds on what peers say.
const (
	greetingMaxBytes = 32 << 10
	greetingMaxReach = 256
	joinMaxBytes     = failover.MaxCommandBytes
)

// greetingVersion is raised when an older sentinel must not take part any more.
const greetingVersion = 1

// greeting is what a sentinel says about itself, in a HELLO and in the answer to one.
type greeting struct {
	Version int                `json:"v"`
	ID      string             `json:"id"`     // myid
	Server  string             `json:"server"` // "<myid>-<incarnation>"
	Addr    string             `json:"addr,omitempty"`
	Cluster string             `json:"cluster,omitempty"`
	Ready   bool               `json:"ready,omitempty"`   // that cluster may decide
	Voters  int                `json:"voters,omitempty"`  // of that cluster
	Decided bool               `json:"decided,omitempty"` // it has decided a failover
	Index   uint64             `json:"index,omitempty"`   // of the log, applied
	Promise membership.Promise `json:"promise,omitzero"`

	HasLeader bool                `json:"has_leader,omitempty"`
	Live      int                 `json:"live,omitempty"` // voters that respond
	Last      membership.Position `json:"last,omitzero"`  // of the sender's log
	Applied   checkpoint          `json:"applied,omitzero"`

	// Supersedes are clusters whose members give way to the sender's.
	Supersedes []string `json:"supersedes,omitempty"`
	// Reach lists the myids that answered the sender lately.
	Reach []string `json:"reach,omitempty"`
	// Outside are addresses, by myid, of sentinels that reach this member of a
	// cluster and belong to none: the leader may not have heard of them.
	Outside map[string]string `json:"outside,omitempty"`
	// Masters lists the monitored names, to name what two clusters share.
	Masters []string `json:"masters,omitempty"`
	// Dropped lists those of them that the sender's sentinel.conf names no more.
	Dropped []string `json:"dropped,omitempty"`
	// Store is the kind of trouble the sender has with its store, see [StoreTrouble].
	Store string `json:"store,omitempty"`
	// Level is the version of the log that the sender understands, see [levelOurs].
	Level int `json:"level,omitempty"`
	// Clock is what the sender's clock shows, in milliseconds since 1970.
	Clock int64 `json:"clock,omitempty"`
	// Secret is the name of the key of the sender's cluster-secret, empty if it has none.
	Secret string `json:"secret,omitempty"`

	// Boot names the sender's process.
	Boot string `json:"boot,omitempty"`
	// Copy is the Server of the one that is answered, if an older process has it, too: see copies.go.
	Copy string `json:"copy,omitempty"`

	key string // the one proven on the connection it came by
}

// cluster describes the sender's cluster.
func (g *greeting) cluster() membership.Cluster {
	return membership.Cluster{
		ID: g.Cluster, Ready: g.Ready, Decided: g.Decided, HasLeader: g.HasLeader, Voters: g.Voters, Live: g.Live, Supersedes: g.Supersedes,
	}
}

// joinRequest takes an unformed sentinel into a cluster. Without a cluster-secret, every client that
// may use the port can send one.
type joinRequest struct {
	Cluster string `json:"cluster"`
	Key     []byte `json:"key"`
	Founder string `json:"founder"` // myid
	Need    int    `json:"need"`
	Ready   bool   `json:"ready"`
	Server  string `json:"server"` // whom it is meant for

	Supersedes []string `json:"supersedes,omitempty"`
}

// joinAnswer says what the joining sentinel's own state was.
type joinAnswer struct {
	Greeting greeting          `json:"greeting"`
	Epoch    uint64            `json:"epoch,omitempty"`
	Masters  []failover.Master `json:"masters,omitempty"`
	Survivor bool              `json:"survivor,omitempty"` // that state comes from a former cluster
}

var errBadGreeting = errors.New("malformed greeting")

// decodeGreeting reads and checks a greeting from the wire.
func decodeGreeting(b []byte) (greeting, error) {
	var g greeting
	if len(b) > greetingMaxBytes {
		return g, fmt.Errorf("%w: longer than %d bytes", errBadGreeting, greetingMaxBytes)
	}
	if err := json.Unmarshal(b, &g); err != nil {
		return greeting{}, fmt.Errorf("%w: %w", errBadGreeting, err)
	}
	switch {
	case g.Version != greetingVersion:
		return greeting{}, fmt.Errorf("%w: version %d, this program speaks %d", errBadGreeting, g.Version, greetingVersion)
	case !IsSentinelID(g.ID), myIDOf(g.Server) != g.ID, len(g.Server) > 128, len(g.Boot) > 64:
		return greeting{}, fmt.Errorf("%w: id", errBadGreeting)
	case len(g.Reach) > greetingMaxReach, len(g.Outside) > greetingMaxReach, len(g.Supersedes) > lineageMax:
		return greeting{}, fmt.Errorf("%w: too many peers", errBadGreeting)
	case g.Addr != "" && !isAddr(g.Addr):
		return greeting{}, fmt.Errorf("%w: address", errBadGreeting)
	}
	return g, nil
}

// IsSentinelID reports whether id has the form of a myid: 40 hex digits.
func IsSentinelID(id string) bool {
	if len(id) != 40 {
		return false
	}
	for i := range len(id) {
		c := id[i]
		if (c < '0' || c > '9') && (c < 'a' || c > 'f') && (c < 'A' || c > 'F') {
			return false
		}
	}
	return true
}

func isAddr(addr string) bool {
	host, port, err := net.SplitHostPort(addr)
	return err == nil && host != "" && port != "" && !strings.ContainsFunc(addr, func(r rune) bool { return r == ' ' || unicode.IsControl(r) })
}

// myIDOf is the myid of a server id.
func myIDOf(server string) string {
	if len(server) < 41 || server[40] != '-' {
		return ""
	}
	return server[:40]
}

// splitTarget takes "<server id>@<host:port>" apart.
func splitTarget(to string) (server, addr string) {
	for i := range len(to) {
		if to[i] == '@' {
			return to[:i], to[i+1:]
		}
	}
	return "", to
}
