package replication

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/resp"
)

// No-loss operation: the log of the sentinels names the set of copies that hold every answered write. The
// leader answers a client only when all of them have the writes that the answer depends on. So each of them
// can take its place, and a leader that was replaced can answer nothing more.
//
// A term is one choice of a leader. A server follows, and leads in, no lower term than the
// highest it has heard of.

// Copy is the data as one process holds them, without a gap since it got them. A process that starts, or
// loads another data set, has another copy.
type Copy struct {
	ID   string
	Addr string // of its server, host:port, as the sentinels know it
}

func (c Copy) String() string { return c.Addr + "=" + c.ID }

// keeping is a server's part in no-loss operation.
type keeping struct {
	on       bool
	promised uint64 // the highest term it has heard of; while on it never falls
	copy     string // id of the copy that it has; a new one as soon as any of the data may be lost
	next     string // id that the copy will have after the next full synchronization
	restored bool   // it has kept its copy over a restart, and neither led nor followed since
	recovery recovery
	peers    string    // see Possession
	bound    time.Time // it has promised not to lead earlier

	leading // while it leads
}

// leading is the state of a leader. The zero value: it does not lead.
type leading struct {
	term        uint64 // 0, or equal to keeping.promised: a leader that hears of a higher term stops leading
	version     uint64 // of the set, in this term; an older set is never accepted again
	least       int    // how many replicas must have a write before it is answered
	patience    time.Duration
	localReads  bool
	leasedReads bool

	// members are the copies that it waits for: all in the set of the log, and all that may be in it by
	// now. If one of these were missing here, it could be chosen as leader without every answered write.
	members   []*member
	confirmed Offset // all members have the stream up to here; in a term it only grows
	barrier   Offset // confirmed stays until all members have acknowledged this: see renewAcks
	wish      []Copy // the set it wants; nil: the one it has
	why       string // why copies leave the set with that, as INFO shows it
	lease     lease
	backoffs  map[string]*backoff
	looked    time.Time // when it last checked who is late
}

// member is a copy that the leader waits for, or the leader's own.
type member struct {
	Copy
	agreed bool      // it is in the set of the log: the leader must wait for it until the log says otherwise
	wished bool      // the leader has asked for it to be in the set, so it may be: it must be waited for, too
	joins  Offset    // up to here it has every write answered before we waited for it; it is not wished earlier
	moved  bool      // the Raft log has another address for it
	seen   bool      // it was connected in this term
	owes   Offset    // the offset that it must acknowledge, never beyond the end of the stream
	since  time.Time // since when; zero: at the last check it had acknowledged everything
}

// backoff keeps a copy out of the set that was too slow, longer each time.
type backoff struct {
	pause time.Duration
	until time.Time
}

const (
	backoffFirst = time.Second
	backoffMost  = time.Minute
	// membersMost is how many copies the set may have.
	membersMost = 16
	// joinLag is how far behind a replica may be, in bytes, when the leader begins to wait
	// for it.
	joinLag = 64 << 10
	// spoiledPause is how long a replica waits before it synchronizes again after a command of the
	// stream has failed there: a full synchronization is expensive for the leader, and the same
	// may happen again.
	spoiledPause = 10 * time.Second
	// heldUp is the time between two checks of the members after which the leader assumes that it
	// was held up itself.
	heldUp = 250 * time.Millisecond
	// termLeap is how far ahead of ours a replica's term may be. A higher one is an error: that
	// many terms cannot have passed without us. It allows for a thousand reigns.
	termLeap = 1 << 40
	// overduePast is how much longer than the patience a copy may be late while the leader still
	// executes commands and holds their answers back. By then the sentinels have removed the copy
	// from the set, even on a busy machine, or they cannot.
	overduePast = time.Second
)

// Errors of NOLOSS, and of commands that are not possible in no-loss operation.
var (
	errNoLossRole  = resp.NewError("ERR sentinels choose the master in no-loss operation: use SENTINEL FAILOVER, or SENTINEL SET name no-loss no")
	errOtherCopy   = resp.NewError("ERR NOLOSS LEAD is meant for another copy of the data")
	errBound       = resp.NewError("NOTYET this server has promised its leader not to lead yet (no-loss-reads lease)")
	errTermOver    = resp.NewError("ERR NOLOSS a newer term has begun")
	errLeadsItself = resp.NewError("ERR NOLOSS this server leads in that term")
	errNoLossOff   = resp.NewError("ERR NOLOSS this server does not lead")
)

// newCopy gives our copy a new id. It must be called whenever some of the data may be lost, or differ from
// the master's: the old id stands for a copy with every answered write.
func (n *Node) newCopy() {
	n.keep.copy, n.keep.next, n.keep.recovery = n.keep.next, n.opt.NewCopy(), recovery{}
}

// NewCopy returns a random id for a copy.
func NewCopy() string { return string(NewReplID())[:16] }

// RestoreNoLoss puts a server that starts into no-loss operation again. It has no term, and serves nobody as
// a master until a sentinel gives it one. If its disk has all it acknowledged, p has its copy and its promises; otherwise p
// is the zero value.
func (n *Node) RestoreNoLoss(p Possession, now time.Time) {
	n.keep.on = true
	if p.Copy == "" {
		return
	}
	n.keep.copy, n.keep.promised, n.keep.restored = p.Copy, p.Promised, true
	n.keep.recovery, n.keep.peers = recovery{pending: true, fenced: true}, p.Peers
	if p.Bound && !failpoint.Made(failpoint.ForgetPromise) {
		n.Promise(now)
	}
}

// Possession is the state of no-loss operation that a server keeps over a restart.
type Possession struct {
	Copy     string
	Promised uint64 // the highest term it has heard of
	Bound    bool   // it may have promised not to lead yet
	Peers    string // addresses of the replicas it had as a leader, separated by commas
}

// Possession returns the value to save for RestoreNoLoss.
func (n *Node) Possession() Possession {
	return Possession{n.keep.copy, n.keep.promised, !n.keep.bound.IsZero(), n.keep.peers}
}

// introduction returns the command REPLCONF noloss of a replica; see [Node.Meet].
func (k *keeping) introduction(keepsCopy bool) []string {
	next := k.next
	if keepsCopy {
		next = k.copy
	}
	return []string{"REPLCONF", "noloss", strconv.FormatUint(k.promised, 10), k.copy, next}
}

// Meet answers REPLCONF noloss term copy next, from a replica that is about to ask for synchronization: the
// highest term it has heard of, and the ids of its copy now and after a full synchronization. It returns the
// term in which we lead, 0 if we do not.
func (n *Node) Meet(p *Peer, args [][]byte) (term uint64, err error) {
	if len(args) != 3 {
		return 0, resp.ErrSyntax
	}
	promised, err := strconv.ParseUint(string(args[0]), 10, 63)
	if err != nil {
		return 0, resp.ErrNotInteger
	}
	if len(args[1]) > replIDLen || len(args[2]) > replIDLen {
		return 0, resp.ErrSyntax
	}
	if n.keep.on && promised > n.keep.promised && !failpoint.Made(failpoint.OldStream) {
		if promised > n.keep.promised+termLeap {
			return 0, errTermOver
		}
		n.stepDown(promised)
	}
	p.copy, p.next = string(args[1]), string(args[2])
	return n.keep.term, nil
}

// Keeping reports whether this server takes part in no-loss operation; Leads whether it leads.
func (n *Node) Keeping() bool { return n.keep.on }
func (n *Node) Leads() bool   { return n.keep.term != 0 }

// LocalReads reports whether reads are answered without the replicas' confirmation.
func (n *Node) LocalReads() bool { return n.keep.localReads || failpoint.Made(failpoint.LocalRead) }

// Obstacle says why a leader cannot answer now, empty if it can: there are too few copies, or one has been
// late for longer than the sentinels need to remove it from the set.
func (n *Node) Obstacle(now time.Time) string {
	k := &n.keep
	if k.term == 0 {
		return ""
	}
	if k.size() <= k.least {
		return fmt.Sprintf("%d copies of the data are too few", k.size())
	}
	for _, m := range k.members {
		late := now.Sub(m.since)
		switch {
		case m.ID == k.copy || m.since.IsZero() || late < k.patience+overduePast:
		case n.holder(m.ID) == nil:
			return fmt.Sprintf("the copy on %s has not been connected for %d ms", m.Addr, late.Milliseconds())
		default:
			return fmt.Sprintf("the copy on %s has acknowledged nothing for %d ms", m.Addr, late.Milliseconds())
		}
	}
	return ""
}

// noLossState returns noloss_state of INFO.
func (n *Node) noLossState(now time.Time) string {
	switch k := &n.keep; {
	case !k.on:
		return "off"
	case !n.IsMaster():
		return "following"
	case k.term == 0:
		return "no_term"
	case k.size() <= k.least:
		return "too_few_copies"
	case n.Obstacle(now) != "":
		return "unsure"
	}
	return "leading"
}

// appendStanding appends to a replica's line of INFO whether its copy is in the set, if we lead.
func (n *Node) appendStanding(b []byte, r *Replica) []byte {
	if n.keep.term == 0 {
		return b
	}
	switch m := n.keep.member(r.copy); {
	case m == nil:
		return append(b, ",copy=out"...)
	case m.agreed:
		return append(b, ",copy=in"...)
	}
	return append(b, ",copy=joining"...)
}

func (n *Node) appendNoLossInfo(b []byte, now time.Time) []byte {
	k := &n.keep
	line := func(name, value string) { b = append(append(append(append(b, name...), ':'), value...), "\r\n"...) }
	line("noloss_state", n.noLossState(now))
	line("noloss_copy", k.copy)
	term := k.promised
	if k.recovery.fenced && !n.IsMaster() && term > 0 {
		term-- // sentinels of every version send NOLOSS FOLLOW to a replica whose term is behind
	}
	line("noloss_term", strconv.FormatUint(term, 10))
	switch {
	case k.recovery.fenced:
		line("noloss_recovered", "fenced")
	case n.recovered():
		line("noloss_recovered", "following")
	}
	if k.term == 0 {
		return b
	}
	line("noloss_version", strconv.FormatUint(k.version, 10))
	var set []Copy
	for _, m := range k.members {
		if m.agreed {
			set = append(set, m.Copy)
		}
	}
	line("noloss_set", joinCopies(set))
	line("noloss_min_copies", strconv.Itoa(k.least+1))
	if k.wish != nil {
		line("noloss_wish", joinCopies(k.wish))
		if k.why != "" {
			line("noloss_wish_reason", k.why)
		}
	}
	return b
}

func joinCopies(set []Copy) string {
	words := make([]string, len(set))
	for i, c := range set {
		words[i] = c.String()
	}
	return strings.Join(words, ",")
}
