package server

import (
	"bytes"
	"math"
	"net/netip"
	"time"

	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/resume"
	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/clients"
	"github.com/vedette-ha/vedette/server/process"
)

// With fair-client-limits, the memory of clients has a budget of its own instead of counting toward maxmemory, so it
// can neither fail another client's write nor evict a key. backpressure.go slows clients down as they approach the
// budget. This file enforces it on what cannot be slowed down. See "Client limits" in DESIGN.md.

const (
	// stallTimeout is how long a transfer may make no progress and still count as in transit. A socket reports
	// progress only after a third of its buffer, which may be megabytes, has drained.
	stallTimeout = 5 * time.Second
	// reviewInterval limits how often all sessions are ranked while their memory is over the limit, but not growing.
	reviewInterval = 100 * time.Millisecond
	// minSharedMessage is the size in bytes from which subscribers share one copy of a message under pressure.
	minSharedMessage = 16 << 10
)

// clientBuffers is the memory of all sessions, and the state of its limit.
type clientBuffers struct {
	clients.Memory[*session]
	backpressure
	machine    int64 // memory of the host or cgroup
	pressureAt int64 // see [clients.Budget.Pressure]; math.MaxInt64 without a budget
	pressured  bool  // the usage is above pressureAt
	sustained  bool  // it was at the last call of tendClientLimits
	// incoming is the size of the write that is being admitted. It is about to become part of the dataset.
	incoming int64
	growth   datasetGrowth

	reviewedAt, reportedAt time.Duration
	reviewedBytes          int64
	lastMessage            []byte // the latest copy that subscribers share
}

// sessionShare is a session's part of the limits that all clients share.
type sessionShare struct {
	charge     clients.Charge // in Server.buffers
	host       netip.Addr
	counted    bool             // in Server.sessions.Hosts
	largeReply int              // size of the latest large reply in bytes
	grown      int64            // bytes added to the dataset, and not yet in the ledger
	grownBy    *command.Command // the latest command that changed grown
	wait       waitReason
	readPaused bool // because of wait, and independently of session.readPaused
}

// bearsLimits reports whether c may be slowed down or closed for a shared limit.
func (c *session) bearsLimits() bool {
	return c.share.charge.Pool == clients.Evictable && !c.control && !c.isMigrationSource()
}

// releaseShare is called when c is closed.
func (c *session) releaseShare() {
	c.recordGrowth()
	if c.share.counted {
		c.srv.sessions.Hosts.Remove(c.share.host)
	}
	if c.share.wait != notWaiting {
		c.stopWaiting()
	}
	for _, buf := range c.full.borrowed {
		c.srv.buffers.Unshare(buf)
	}
}

func (c *session) usage(amount int) fairshare.Usage[*session] {
	client := fairshare.Client{Host: c.share.host, User: c.user.Name(), Name: c.attrs.Name}
	return fairshare.Usage[*session]{Conn: c, Client: client, Amount: int64(amount)}
}

// hasBudget reports whether the memory of clients is limited by a budget.
func (s *Server) hasBudget() bool { return s.buffers.pressureAt != math.MaxInt64 }

// configureBudget follows the configuration and the machine's memory.
func (s *Server) configureBudget() {
	b := &s.buffers
	b.machine = process.Installed()
	if limit := s.collector.MemoryLimit(); limit != nil && limit.Bytes > 0 {
		b.machine = min(b.machine, limit.Bytes)
	}
	b.pressureAt = math.MaxInt64
	budget := clients.NewBudget(s.cfg, 0, b.machine)
	if budget.Limit > 0 {
		b.pressureAt = budget.Pressure()
	}
	s.tracker.MaxBytes = budget.Allowance / 2
	s.updatePressure()
}

func (s *Server) budget() clients.Budget {
	return clients.NewBudget(s.cfg, s.memoryBesideBudget(), s.buffers.machine)
}

// clientMemory returns the bytes that count toward the budget. maxclients limits the sessions themselves.
func (s *Server) clientMemory() int64 {
	return s.buffers.Evictable() - int64(s.sessions.Len())*sessionSize
}

// evictSessions enforces the budget, or else maxmemory-clients. It runs before each command.
func (s *Server) evictSessions() {
	if s.buffers.pressured || s.cfg.MaxMemoryClients != 0 {
		s.enforceClientMemory()
	}
}

func (s *Server) enforceClientMemory() {
	if !s.hasBudget() {
		s.buffers.Evict(s.cfg, (*session).Evict)
	} else if s.buffers.pressured {
		s.enforceBudget()
	}
}

// updatePressure is called when the usage or the budget has changed.
func (s *Server) updatePressure() { s.buffers.pressured = s.clientMemory() > s.buffers.pressureAt }

func (s *Server) enforceBudget() {
	b, budget, used := &s.buffers, s.budget(), s.clientMemory()
	b.reviewedBytes = min(b.reviewedBytes, used)
	reviewed := s.loop.TurnMono-b.reviewedAt < reviewInterval && used-b.reviewedBytes < budget.Allowance/8
	if used <= budget.Limit || reviewed {
		return
	}
	s.reportMemory()
	clients.Reclaim(budget, s.rankByMemory(), s.clientMemory)
	b.reviewedAt, b.reviewedBytes = s.loop.TurnMono, s.clientMemory()
}

func (s *Server) rankByMemory() (all []fairshare.Usage[*session]) {
	for _, c := range s.sessions.All() {
		if n := c.share.charge.Bytes - sessionSize; n > sessionSize && c.bearsLimits() {
			all = append(all, c.usage(n))
		}
	}
	fairshare.Rank(all)
	return all
}

// InTransit implements clients.Holder.
func (c *session) InTransit() (moving bool, message int64) {
	input, output := cap(c.in)+c.parser.Held(), c.full.capacity+cap(c.out.Buf)
	message = int64(min(output, 2*c.share.largeReply))
	if !c.isBlocked() && c.share.wait != awaitsReader { // otherwise the input is a pipeline
		message = max(message, int64(input))
	}
	postponed := c.isBlocked() && !c.awaitsReply()
	waitsForServer := c.waitsForRoom() || (!c.wantWrite && (c.pendingBytes() > 0 || postponed))
	active := c.srv.loop.TurnWall-c.lastActive < stallTimeout.Milliseconds()
	mostly := 2*(input+output+c.resumable.Memory()) >= c.share.charge.Bytes
	return mostly && (active || waitsForServer), message
}

// reportMemory names the client that uses the most memory, at most once a second.
func (s *Server) reportMemory() {
	b := &s.buffers
	if b.reportedAt != 0 && s.loop.TurnMono-b.reportedAt < time.Second {
		return
	}
	b.reportedAt = s.loop.TurnMono
	if all := s.rankByMemory(); len(all) > 0 {
		connections, size := fairshare.TotalOf(all, all[0].Host)
		culprit := all[0].Conn.asCulprit()
		culprit.Command = all[0].Conn.holdingCommand()
		s.signals.ClientMemory(culprit, connections, size, s.budget().Limit)
	}
}

// holdingCommand returns the name of the command for which c holds memory: an open transaction, a large request that
// has not run yet, or else its latest command.
func (c *session) holdingCommand() string {
	const maxHeader = 128 // bytes of "*count", "$length" and the name
	if c.multi != nil && c.multi.memory() >= max(len(c.in), c.pendingBytes()) {
		return "multi"
	}
	if c.receivesLargeRequest() {
		lines := bytes.Split(c.in[:min(len(c.in), maxHeader)], []byte("\r\n"))
		if len(lines) > 3 && c.srv.table.Lookup(lines[2]) != nil {
			return c.srv.table.Lookup(lines[2]).Full
		}
	}
	return c.example().Command
}

// tendClientLimits runs once a second.
func (s *Server) tendClientLimits() {
	s.configureBudget()
	b := &s.buffers
	if !b.pressured {
		b.largeRequests, b.lastMessage = nil, nil
	} else if b.sustained {
		s.reportMemory()
	}
	b.sustained = b.pressured
	s.reportConnections()
	s.tendGrowth()
}

var errReplyTooLarge = resp.Errorf("ERR the reply exceeds the memory limit for clients; request less at a time, or raise maxmemory-clients")

// replyRoom returns how many more bytes the current reply may have, if it needs n.
func (c *session) replyRoom(n int) int {
	s, pending := c.srv, int64(c.pendingBytes())
	if pending+int64(n) <= s.buffers.pressureAt || !c.bearsLimits() {
		return math.MaxInt
	}
	return int(s.budget().MaxMessage - pending)
}

// CheckReply returns an error if the current reply cannot have n more bytes. Package script calls it too.
func (c *session) CheckReply(n int) error {
	if n <= c.replyRoom(n) {
		return nil
	}
	c.share.largeReply = c.pendingBytes() // the buffer keeps its size until the error is sent
	c.srv.signals.ClientMemory(c.asCulprit(), 1, int64(c.pendingBytes()+n), c.srv.budget().Limit)
	return errReplyTooLarge
}

// limitReply aborts a read-only command whose reply cannot have n more bytes. contain recovers, and replies with the
// error. The reply to a write is not limited, because the write must be reported.
func (c *session) limitReply(n int) {
	if c != c.srv.running || c.ctx.Cmd == nil || !containable(c.ctx.Cmd) {
		return
	}
	if c.CheckReply(n) != nil {
		panic(errReplyTooLarge)
	}
}

// checkReplyInExec returns an error for a queued command that must not add to the reply of EXEC. Writes always run.
func (c *session) checkReplyInExec(cmd *command.Command) error {
	if len(c.out.Buf) <= resume.MaxReplyBytes && len(c.full.bufs) == 0 {
		return nil
	}
	// Growing one buffer would need twice its size. A cluster node may have to take the whole reply back.
	if len(c.out.Buf) > resume.MaxReplyBytes && c.srv.hasBudget() && c.srv.cluster == nil && c.bearsLimits() {
		c.sealBuffer(c.out.Buf)
		c.out.Buf = c.srv.spareOut.Take(0)
	}
	if !containable(cmd) {
		return nil
	}
	return c.CheckReply(0)
}

// writeMessage appends a Pub/Sub message to o. Under pressure, subscribers share its text, or one PUBLISH could
// allocate it thousands of times.
func (c *session) writeMessage(o *resp.Writer, m *frontend.Message) {
	s, b := c.srv, &c.srv.buffers
	if len(m.Text) < minSharedMessage || o != &c.out || s.clientMemory()+int64(len(m.Text)) <= b.pressureAt {
		m.Write(o)
		return
	}
	if !bytes.Equal(b.lastMessage, m.Text) {
		b.lastMessage = rope.Append(nil, m.Text)
	}
	m.WriteHeader(o)
	c.appendShared(b.lastMessage)
}
