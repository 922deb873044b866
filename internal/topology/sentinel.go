package topology

import (
	"encoding/json"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Sentinel describes one of the sentinels that monitor the replica set.
type Sentinel struct {
	Addr     string
	ID       string // myid
	Self     bool   // this is the reporting sentinel
	Up       bool   // responds to the reporting sentinel
	Down     bool   // marked down by the reporting sentinel
	Silent   time.Duration
	Refused  bool   // TCP connections to it are refused
	Refusal  string // error with which it rejects the reporting sentinel
	Text     string // TLS certificate error
	Language string // TLS mismatch: says which side uses TLS
	SaysDown bool   // it reports the master down
	Unproven bool   // it has a different cluster-secret
	NonVoter bool   `json:",omitzero"` // a Raft cluster exists, and this Vedette sentinel has no vote in it
	Redis    bool   `json:",omitzero"` // it is a Redis or Valkey Sentinel
	Store    string // Raft store fault: "full", "failing", "stalled" or empty
	// error message for the Raft store fault
	StoreText  string
	SlowWrites time.Duration  // recent Raft store write latency; 0 unless slow
	FullIn     time.Duration  // estimated time until its disk is full; 0 unless soon
	ClockOff   time.Duration  // clock skew; positive if its clock is ahead
	Expires    time.Time      // expiry of its TLS certificate
	Twin       string         // the address of another sentinel that has the same myid
	Ignored    []Line         // overridden sentinel.conf directives for this replica set
	Placement  info.Placement `json:",omitzero"`

	SlowReplies info.Delays         `json:",omitzero"`  // its slow replies to the reporting sentinel
	Excess      []ExcessPermissions `json:",omitempty"` // of its ACL users
	FileFaults  string              `json:",omitzero"`  // as in [info.Server]

	// The fields below are set by a tool that queried this sentinel directly.
	Asked  bool
	Answer string // error from the query; empty on success
	// OtherDeployment is set if the sentinel that replied monitors other servers under the same name.
	OtherDeployment bool   `json:"-"`
	State           string // ok, forming or no-quorum
	Waits           string
	Tilt, Joining   bool
	Version         string `json:"-"`
	NeverVotes      bool   `json:"-"` // it runs a version of Vedette that grants Redis Sentinels no vote
	Master          string // master address that it gives to clients
	// RejectedReplicas lists the addresses at which it uses no replica, if it counts fewer than the reporting sentinel.
	RejectedReplicas []WrongAddress `json:",omitempty"`
}

// Usable reports whether s can vote: it is reachable and its Raft store is writable.
func (s *Sentinel) Usable() bool { return (s.Self || s.Answers()) && s.Store == "" }

// Answers reports whether s responds promptly to the reporting sentinel.
func (s *Sentinel) Answers() bool { return s.Up && !s.Down && s.Silent < UnresponsiveAfter }

// Line is a per-master sentinel.conf directive that is ignored because the configuration that the
// sentinels share through Raft has a different value.
type Line struct {
	Option  string   `json:"option"`
	Values  []string `json:"values"`  // arguments after the master name, with passwords masked
	Instead string   `json:"instead"` // the value in effect
}

// EncodeLines encodes lines as JSON, for [DecodeLines].
func EncodeLines(lines []Line) string {
	text, _ := json.Marshal(lines) // marshaling strings cannot fail
	return string(text)
}

// DecodeLines is the inverse of [EncodeLines]. It returns nil for invalid input.
func DecodeLines(text string) (lines []Line) {
	if json.Unmarshal([]byte(text), &lines) != nil {
		return nil
	}
	return lines
}

// ExcessPermissions names the commands with which a sentinel's user could join the sentinel cluster,
// although it is neither an administrator nor the user of the peers.
type ExcessPermissions struct {
	User     string   `json:"user"`
	Commands []string `json:"commands"` // ACL names
}

// EncodeExcess encodes list as JSON, for [DecodeExcess].
func EncodeExcess(list []ExcessPermissions) string {
	text, _ := json.Marshal(list) // marshaling strings cannot fail
	return string(text)
}

// DecodeExcess is the inverse of [EncodeExcess]. It returns nil for invalid input.
func DecodeExcess(text string) (list []ExcessPermissions) {
	if json.Unmarshal([]byte(text), &list) != nil {
		return nil
	}
	return list
}
