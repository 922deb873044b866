// Package fanout runs one command on all shards of a Redis Cluster and merges the replies.
//
// The node that receives the command is the coordinator. It sends three commands to the master of every
// shard, including its own:
//
//	CLUSTER FANOUT BEGIN user slots
//	the client's command
//	CLUSTER FANOUT END
//
// BEGIN and END fail unless the shard owns exactly the slots that the coordinator expects, so every
// slot is counted once. Between them the command runs as a [Part], on the shard's own keys and with the
// user's permissions. Any extra data needed for merging is returned in the reply to END.
//
// The package handles connections and replies; it does not depend on the keyspace or sessions.
package fanout

import "github.com/vedette-ha/vedette/internal/resp"

// Part is a command's role in a fan-out: shard or coordinator. Only the event loop may access it.
type Part struct {
	// Export is set by the command on a shard. It writes the extra data for merging, as the reply to
	// CLUSTER FANOUT END.
	Export func(*resp.Writer)

	// On the coordinator: Gathered has the replies of the shards. The command runs again to merge them.
	Gathered []Reply
}

// Reply is what one shard returned.
type Reply struct {
	Value    resp.Value // the reply to the command
	Exported resp.Value // extra data for merging: the reply to CLUSTER FANOUT END
	Profile  resp.Value // the profile part of an FT.PROFILE reply; see SplitProfiles
}

// PartOf returns the fan-out role of a session's current command, or nil outside a fan-out.
func PartOf(session any) *Part {
	if s, ok := session.(interface{ FanoutPart() *Part }); ok {
		return s.FanoutPart()
	}
	return nil
}

// OnShard reports whether the command computes one shard's partial result. p may be nil.
func (p *Part) OnShard() bool { return p != nil && p.Gathered == nil }

// Merging reports whether the command merges the shards' partial results. p may be nil.
func (p *Part) Merging() bool { return p != nil && p.Gathered != nil }
