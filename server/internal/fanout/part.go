// Package fanout runs one command on all shards of a cluster and merges the replies.
//
// The node that receives the command is the coordinator. It sends three commands to the master of
// every shard, including its own:
//
//	CLUSTER FANOUT BEGIN user slots
//	the client's command
//	CLUSTER FANOUT END
//
// BEGIN and END fail unless the shard has exactly the slots that the coordinator expects, so every
// slot is counted once. Between them the command runs as a [Part]: it covers the shard's own keys,
// with the permissions of the user, and leaves what the merge needs for the reply to END.
//
// The package knows connections and replies, but neither keys nor sessions.
package fanout

import "github.com/vedette-ha/vedette/internal/resp"

// Part is the role of a command in a fan-out. It belongs to the server's loop.
type Part struct {
	// On a shard: Export is set by the command. It writes the reply to END.
	Export func(*resp.Writer)

	// On the coordinator: Gathered has the replies of the shards. The command runs again to merge them.
	Gathered []Reply
}

// Reply is what one shard returned.
type Reply struct {
	Value    resp.Value // the reply to the command
	Exported resp.Value // the reply to END
	Profile  resp.Value // see SplitProfiles
}

// PartOf returns the part that a session's command plays; nil outside a fan-out.
func PartOf(session any) *Part {
	if s, ok := session.(interface{ FanoutPart() *Part }); ok {
		return s.FanoutPart()
	}
	return nil
}

// OnShard reports whether the command computes the part of one shard. p may be nil.
func (p *Part) OnShard() bool { return p != nil && p.Gathered == nil }

// Merging reports whether the command merges the parts of all shards. p may be nil.
func (p *Part) Merging() bool { return p != nil && p.Gathered != nil }
