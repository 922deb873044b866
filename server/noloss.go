package server

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
)

// noLoss is the loop's part in no-loss operation. Package replication decides which copies must have
// a write before it is answered. This holds answers back until they do, refuses commands that nobody
// could confirm, and remembers on disk that this server may not serve before a sentinel allows it.
type noLoss struct {
	srv    *Server
	leads  bool
	alone  bool // no other copy is in the set: answers are sent at once
	closed bool // commands that use keys are refused: see refusal
	cutOff bool // closed, and no sentinel has been heard for a while

	// handsOver: if clients are paused, it is by a sentinel that is about to make another server
	// the leader.
	handsOver bool

	lastRead  replication.Offset     // the end of the stream when something was read; 0: nothing was
	toldAt    time.Duration          // when sentinels were last asked for another set of copies
	spoiled   bool                   // a command of our master's stream failed
	noted     string                 // the file that note has written; "" none
	loaded    snapshotOf             // what was loaded at the start
	loadedAOF bool                   // it was an AOF that records its lineage
	durable   replication.Possession // what the file says that the AOF holds
	waits     command.Stats          // how long answers were held back
}

const (
	// wishPeriod is how often sentinels are asked for another set of copies until they have decided.
	wishPeriod = 100 * time.Millisecond
	// sentinelSilence is how long a leader that cannot answer must have heard no sentinel to suppose
	// that it is cut off, and to close its clients' connections.
	sentinelSilence = 2 * time.Second
)

var (
	errNoTerm      = resp.NewError("MASTERDOWN No sentinel has told this server whether it leads (no-loss operation)")
	errUnconfirmed = resp.NewError("MASTERDOWN Too few copies of the data to confirm a read (no-loss operation)")
	errCutOff      = resp.NewError("READONLY Another server may lead: no sentinel has been heard and a copy of the data is missing (no-loss operation)")
)

// NOLOSS LEAD | SET | FOLLOW | OFF …: see [replication.Node.NoLoss].
func (s *Server) cmdNoLoss(ctx *command.Ctx) error {
	if s.repl.Loads() {
		return resp.ErrLoading
	}
	if !resp.Is(ctx.Args[1], "OFF") {
		if s.cluster != nil && s.cluster.Outside() { // the order was on its way when the node left
			return resp.Errorf("ERR NOLOSS this node is in no cluster")
		}
		if s.cluster != nil && s.cluster.Released() {
			return resp.Errorf("ERR NOLOSS sentinels no longer supervise this node")
		}
		if err := s.noLoss.note(); err != nil {
			s.log.Warn().Err(err).Msg("no-loss operation is refused: a restart would not remember it")
			return resp.Errorf("ERR NOLOSS cannot remember it on disk: %s", err)
		}
	}
	err := s.repl.NoLoss(ctx.Args[1:], s.loop.Now())
	s.rememberMaster()
	s.actReplication()
	if err != nil {
		return err
	}
	ctx.Out.Status("OK")
	return nil
}

// cmdMeet is REPLCONF noloss term copy next: a replica introduces itself. The reply is our term.
func (s *Server) cmdMeet(ctx *command.Ctx, c *session) error {
	term, err := s.repl.Meet(&c.peer, ctx.Args[2:])
	s.actReplication()
	if err != nil {
		return err
	}
	ctx.Out.Status(fmt.Sprint(term))
	return nil
}

// review brings n up to date with what replication has decided. It is also called regularly, since some
// of it depends on the time.
func (n *noLoss) review() {
	s, repl := n.srv, n.srv.repl
	if !repl.Keeping() {
		if n.noted != "" {
			n.forget()
		}
		n.leads, n.closed = false, false
		return
	}
	if n.noted != "" { // dir or dbfilename may have changed
		_ = n.note()
	}
	if n.leads = repl.Leads(); !n.leads {
		n.closed = !s.isReplica()
		return
	}
	n.alone = repl.Alone()
	n.closeFor(repl.Obstacle(s.loop.Now()))
	n.cutOff = n.closed && !n.hearsSentinels()
	n.closeOverdue()
}

// closeFor refuses commands that touch keys while there is an obstacle to answering them.
func (n *noLoss) closeFor(obstacle string) {
	if closed := obstacle != ""; closed != n.closed {
		n.closed = closed
		if closed {
			n.srv.log.Warn().Msg("No-loss operation: reads and writes are refused: " + obstacle)
		} else {
			n.srv.log.Info().Msg("No-loss operation: reads and writes are served again")
		}
	}
}

// step is a leader's part of a turn, before output is written.
func (n *noLoss) step() {
	s := n.srv
	if n.spoiled {
		n.spoiled = false
		s.repl.Spoiled(s.loop.Now())
		s.actReplication()
	}
	if n.noted != "" {
		n.noteDurable()
	}
	if !n.leads {
		return
	}
	n.alone = s.repl.Alone()
	if n.handsOver && s.paused.kind(s.loop.TurnWall) != frontend.PauseNone {
		return // reads wait: markers would put the other replicas ahead of the next leader
	}
	if s.repl.LeasedReads() && n.unmarked(s.repl.Stream().Offset()) {
		n.useLease()
	}
	if n.unmarked(s.repl.Stream().Offset()) {
		s.repl.RequestAcks() // whose answer comes after what was read
		s.wakeReplicas()
	}
	if s.repl.Wishes() && s.loop.TurnMono-n.toldAt >= wishPeriod {
		n.toldAt = s.loop.TurnMono
		s.publish([]byte(frontend.HelloChannel), []byte("noloss"))
	}
}

// useLease lets the reads of this turn go without a marker of their own, if no other server has
// led until now. The clock is read after they were executed: what they saw was true then.
func (n *noLoss) useLease() {
	now := n.srv.loop.Started.Add(n.srv.loop.Mono())
	leased := n.srv.repl.Leased(now)
	if n.srv.repl.RenewLease(now) {
		n.srv.wakeReplicas()
	}
	if leased {
		n.lastRead = 0
	}
}

// executed notes that the reply to c depends on keys. wrote tells that the command has added to the
// stream.
func (n *noLoss) executed(c *session, cmd *command.Command, wrote bool) {
	if !c.touches(cmd) && !(cmd.Name == "EXEC" && c.execTouched) {
		return
	}
	c.touched = wrote || !failpoint.Made(failpoint.DirtyRead)
	if !wrote {
		n.lastRead = n.srv.repl.Stream().Offset()
	}
}

// touches reports whether a command uses keys.
func (c *session) touches(cmd *command.Command) bool {
	return cmd.Has(command.Write|command.ReadOnly) || cmd.Script || cmd.Name == "EXEC" && c.multi != nil && c.multi.keys
}

// unmarked reports whether keys were read when the stream ended at at. Then an acknowledgement that is
// sent later must confirm the reads: it shows that no other server was the leader yet.
func (n *noLoss) unmarked(at replication.Offset) bool {
	return n.leads && !n.alone && n.lastRead == at && !n.srv.repl.LocalReads() && !failpoint.Made(failpoint.SeenOnly)
}

// holds reports whether the output of c waits for other copies.
func (n *noLoss) holds(c *session) bool {
	if !c.touched || c.class == classReplica || failpoint.Made(failpoint.EarlyReply) || failpoint.Made(failpoint.BareTarget) && c.receives() {
		return false
	}
	if n.alone || n.srv.repl.Confirmed() >= n.srv.rests() {
		c.touched = false
		return false
	}
	return true
}

// safe returns up to where all copies have the stream; everything if answers do not wait for them.
func (n *noLoss) safe() replication.Offset {
	if !n.leads || n.alone {
		return everything
	}
	return n.srv.repl.Confirmed()
}

// deposed ends the sessions of clients. Only the new leader could confirm their answers, and the clients
// have to ask a sentinel for its address.
func (n *noLoss) deposed() {
	n.leads = false
	dropped := n.srv.dropHeld(byDeposition)
	n.srv.eachSession(func(c *session) {
		if c.touched || c.class == classNormal && !c.sentinel && c != n.srv.running {
			c.close(byDeposition)
			dropped++
		}
	})
	if dropped > 0 {
		n.srv.log.Warn().Int("clients", dropped).Msg("Clients are disconnected without a reply: this server is not the master any more")
	}
	n.review()
}

// closeOverdue ends sessions whose answers have been held back for too long. Whether their
// commands take effect is open, as when a server dies.
func (n *noLoss) closeOverdue() {
	s := n.srv
	limit := time.Duration(s.cfg.NoLossTimeout) * time.Millisecond
	safe, closed := n.safe(), 0
	for _, c := range s.held.sessions {
		if s.loop.TurnMono-c.heldAt < limit {
			break
		}
		if !c.closed && c.rests.At > safe {
			c.close(byUnconfirmed)
			closed++
		}
	}
	if closed > 0 {
		s.log.Warn().Int("clients", closed).Msg("Clients are disconnected without a reply: too few copies of the data have confirmed it")
	}
}

// refusal is why a command that touches keys does not run while closed.
func (n *noLoss) refusal(c *session, flags command.Flags) error {
	switch {
	case !n.leads:
		return errNoTerm
	case n.cutOff:
		c.closeAfter(byUnconfirmed)
		return errCutOff
	case flags&command.Write != 0:
		return resp.ErrNoReplicas
	}
	return errUnconfirmed
}

// hearsSentinels reports whether a sentinel has sent something lately.
func (n *noLoss) hearsSentinels() bool {
	for _, c := range n.srv.sessions.All() {
		if c.sentinel && n.srv.loop.TurnMono-c.readAt < sentinelSilence {
			return true
		}
	}
	return false
}

// appendInfo appends what INFO replication says of answers that wait.
func (n *noLoss) appendInfo(b []byte) []byte {
	if !n.leads {
		return b
	}
	held := 0
	for _, c := range n.srv.held.sessions {
		held += c.pendingBytes()
	}
	return fmt.Appendf(b, "noloss_held_clients:%d\r\nnoloss_held_bytes:%d\r\nnoloss_wait_usec_p99:%d\r\n",
		len(n.srv.held.sessions), held, n.waits.Percentile(99).Microseconds())
}
