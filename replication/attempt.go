package replication

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/resp"
)

// readBufferSize is the read buffer size during the handshake. It also limits the length of a reply
// line from the master.
const readBufferSize = 64 << 10

// Attempt is one connection attempt to the master: dial, handshake, request a partial resync and,
// failing that, receive and verify a snapshot. Run blocks and needs its own goroutine. The other
// methods are safe to call from any goroutine.
type Attempt struct {
	host, addr    string
	port          int
	conf          Config
	opt           Options
	nodeID        string // this server's cluster node ID; "" outside cluster mode
	replID        ReplID // replication ID for a partial resync; "" if none
	offset        Offset
	failover      bool     // send PSYNC FAILOVER to promote the target
	noLossCommand []string // REPLCONF noloss command; nil outside no-loss mode
	behind        bool     // the master's dataset extends this replica's; see keepCopyIDIfBehind
	inherited     bool     // noLossCommand announces the next copy ID even for a partial resync
	// minTerm is the lowest term accepted from a master. In no-loss mode, a term starts each time the
	// sentinels appoint a master.
	minTerm uint64
	// fenced is set if this server restarted in no-loss mode and may not sync yet. It still performs
	// the handshake, so that sentinels discover it in the master's INFO.
	fenced bool
	// term is the term in which the sentinels appointed the master (no-loss mode). It is valid after
	// Run returns.
	term     uint64
	accepted bool // the master accepted PSYNC; valid after Run returns

	// State for comparing the local dataset with the master's. See compare.go.
	local lineage.Dataset
	seeks seekState
	seek  *seek // what a partial resync requires, or nil; valid after Run returns
	// master is the master's replication history. It is valid after Run returns.
	master          lineage.Dataset
	ancestryUnknown bool // the master reported only its replication ID
	monitored       bool
	// guarded makes the attempt reject a master that lacks some of this server's writes. No-loss mode
	// detects a stale master by its term instead.
	guarded bool
	damaged bool // the local dataset is unknown, so no master is known to have its writes
	waiver  rescueWaiver
	permit  *atomic.Value
	refused atomic.Bool // the master was rejected because it lacks local writes
	// verified is set once the master has passed the cluster node ID and staleness checks of
	// verifyNode.
	verified atomic.Bool

	state  atomic.Int32
	total  atomic.Int64 // snapshot size in bytes; 0 if streamed (unknown), -1 until announced
	read   atomic.Int64 // snapshot bytes received
	lastIO atomic.Int64 // Unix nanoseconds

	// Evidence for Node.CheckLink.
	linkID   string
	began    time.Time
	received atomic.Int64 // bytes read since PSYNC was sent
	reading  atomic.Bool  // it is waiting for the master, not for the disk

	// skipPing is set after the master was at maxclients. A Vedette master admits a replica regardless, but
	// without a password it takes a connection that begins with PING for a client.
	skipPing bool

	asksStored bool   // see queryStored
	stored     string // the master's reply; valid after Run returns
}

// Outcome is the result of a successful attempt. A partial resync sets Conn, and NewID if the master
// sent its replication ID. A full sync sets Full.
type Outcome struct {
	Conn  *MasterConn
	NewID ReplID
	Full  *FullSync
}

// Discard closes the connection of an unused outcome and deletes its snapshot.
func (o Outcome) Discard() {
	if o.Full != nil {
		o.Full.Remove()
		o.Full.Conn.close()
	}
	if o.Conn != nil {
		o.Conn.close()
	}
}

// MasterConn is a connection to the master, positioned at the start of the replication stream.
type MasterConn struct {
	Conn     net.Conn
	Buffered []byte // stream bytes already read from Conn
}

func (c *MasterConn) close() { _ = c.Conn.Close() }

// KeepAlive sends the master a newline every second until ctx is done, so that the master does not time
// out a loading replica.
func (c *MasterConn) KeepAlive(ctx context.Context) {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
			_ = c.Conn.SetWriteDeadline(time.Now().Add(time.Second))
			_, err := c.Conn.Write([]byte("\n"))
			_ = c.Conn.SetWriteDeadline(time.Time{})
			if err != nil {
				return
			}
		}
	}
}

// FullSync is a received and verified snapshot.
type FullSync struct {
	Conn   *MasterConn
	ReplID ReplID
	Offset Offset // offset at which the stream resumes; -1 if the master sent none
	Path   string // temporary file; the event loop renames or removes it
	Size   int64
	// Dataset is the snapshot's lineage (replication history). The event loop overwrites it if the RDB
	// file records a lineage.
	Dataset *lineage.Dataset

	discardsWrites bool // the master lacks writes that this server has
}

// Remove deletes the temporary file.
func (f *FullSync) Remove() { _ = os.Remove(f.Path) }

func newAttempt(n *Node, now time.Time) *Attempt {
	a := &Attempt{
		host: n.link.host, port: n.link.port, addr: addrOf(n.link.host, n.link.port),
		conf: n.conf, opt: n.opt, failover: n.failover.state == FailoverInProgress,
		local: n.Dataset(), monitored: n.guard.monitored, guarded: n.guard.monitored && !n.noLoss.enabled, permit: &n.guard.permit,
		linkID: n.link.id, began: now, seeks: n.stream.seeks, damaged: n.Damaged(), asksStored: n.disk.stored.asks,
	}
	if n.opt.NodeID != nil {
		a.nodeID = n.opt.NodeID()
	}
	a.skipPing = strings.Contains(n.link.lastError.raw, "max number of clients")
	if n.link.cached && !n.stream.skipped {
		a.replID, a.offset = n.stream.id, n.stream.Offset()
	}
	if n.noLoss.enabled {
		a.noLossCommand, a.minTerm, a.fenced = n.noLoss.handshakeCommand(n.conf.Durable), n.noLoss.highestTerm, n.noLoss.recovery.fenced
		a.inherited, a.waiver = n.noLoss.inherited, n.noLoss.waiver
	}
	if a.fenced {
		a.rotateAnnounceTarget(n.noLoss.peers, n.link.failedAttempts)
	}
	a.state.Store(int32(LinkConnecting))
	a.lastIO.Store(now.UnixNano())
	a.total.Store(-1)
	return a
}

// State returns the attempt's current phase. Progress returns the snapshot bytes received, the total
// size (0 if unknown, -1 until announced) and the time of the last read.
func (a *Attempt) State() LinkState { return LinkState(a.state.Load()) }
func (a *Attempt) Progress() (read, total int64, lastIO time.Time) {
	return a.read.Load(), a.total.Load(), time.Unix(0, a.lastIO.Load())
}

// Errors of an attempt that has sent PSYNC FAILOVER. Any other error means that the command was not
// sent.
var (
	errTakeOverRefused = errors.New("target refused to take over")
	errTakeOverUnknown = errors.New("target did not reply to PSYNC FAILOVER")
)

// Run performs the attempt. Each wait for the master is limited to repl-timeout. Run logs its own
// progress and failures; the caller only passes the error to the Node.
func (a *Attempt) Run(ctx context.Context) (Outcome, error) {
	dialCtx, cancel := context.WithTimeout(ctx, a.conf.Timeout)
	conn, err := a.opt.Dial(dialCtx, "tcp", a.addr)
	cancel()
	if err != nil {
		text, ok := errno.Text(err)
		switch {
		case ctx.Err() != nil:
		case timedOut(err) || errors.Is(err, context.DeadlineExceeded):
			a.logTimeout("no connection")
		case ok:
			a.logf(Warning, "Error condition on socket for SYNC: %s", text)
		default:
			a.logf(Warning, "Error condition on socket for SYNC: %s", err)
		}
		return Outcome{}, err
	}
	a.logf(Notice, "Non blocking connect for SYNC fired the event.")
	a.state.Store(int32(LinkHandshake))
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	h := &handshake{Attempt: a, conn: conn}
	h.br = bufio.NewReaderSize(h, readBufferSize)
	o, err := h.run(ctx)
	if !stop() && err == nil {
		o.Discard()
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = conn.Close()
		return Outcome{}, err
	}
	_ = conn.SetDeadline(time.Time{})
	return o, nil
}

// logTimeout logs a timeout before the snapshot transfer. The argument describes the missing response.
func (a *Attempt) logTimeout(what string) {
	a.logf(Warning, "Timeout connecting to the MASTER... (%s within repl-timeout, %s)", what, a.conf.Timeout)
}

func (a *Attempt) logf(level Level, format string, args ...any) {
	a.opt.Log.printf(level, format, args...)
}

// handshake is a running attempt with its connection.
type handshake struct {
	*Attempt
	conn net.Conn
	br   *bufio.Reader
}

// Read reads from the connection with a deadline of repl-timeout.
func (h *handshake) Read(p []byte) (int, error) {
	if err := h.extendDeadline(); err != nil {
		return 0, err
	}
	h.reading.Store(true)
	n, err := h.conn.Read(p)
	h.reading.Store(false)
	if n > 0 {
		h.received.Add(int64(n))
		h.lastIO.Store(time.Now().UnixNano())
	}
	return n, err
}

// extendDeadline sets the connection's deadline to repl-timeout from now.
func (h *handshake) extendDeadline() error {
	return h.conn.SetDeadline(time.Now().Add(h.conf.Timeout))
}

// run performs the replication handshake, from PING to the start of the stream.
func (h *handshake) run(ctx context.Context) (Outcome, error) {
	if err := h.identify(); err != nil {
		return Outcome{}, err
	}
	if err := h.exchangeTerms(); err != nil {
		return Outcome{}, err
	}
	if err := h.queryLineage(); err != nil {
		return Outcome{}, err
	}
	if err := h.verifyNode(); err != nil {
		return Outcome{}, err
	}
	if err := h.queryStored(); err != nil {
		return Outcome{}, err
	}
	if err := h.keepCopyIDIfBehind(); err != nil {
		return Outcome{}, err
	}
	h.received.Store(0)
	h.verified.Store(true)
	o, full, err := h.psync()
	if err != nil {
		return Outcome{}, err
	}
	if full == nil {
		o.Conn = h.masterConn()
		return o, nil
	}
	if err := h.acceptFullSync(ctx, full); err != nil {
		return Outcome{}, err
	}
	h.state.Store(int32(LinkTransfer))
	if err := h.receive(ctx, full); err != nil {
		return Outcome{}, err
	}
	full.Conn = h.masterConn()
	if err := h.saveRescueFile(ctx, full); err != nil {
		full.Remove()
		return Outcome{}, err
	}
	return Outcome{Full: full}, nil
}

// masterConn returns the connection along with any bytes buffered past the handshake.
func (h *handshake) masterConn() *MasterConn {
	b, _ := h.br.Peek(h.br.Buffered())
	return &MasterConn{Conn: h.conn, Buffered: bytes.Clone(b)}
}

// send writes one command.
func (h *handshake) send(args ...string) error {
	if err := h.extendDeadline(); err != nil {
		return err
	}
	if _, err := h.conn.Write(resp.AppendCommandString(nil, args...)); err != nil {
		h.logf(Warning, "Sending command to master in replication handshake: %s", err)
		return err
	}
	return nil
}

// readLine reads one line and strips the line terminator.
func (h *handshake) readLine() (string, error) {
	b, err := h.br.ReadSlice('\n')
	if err != nil {
		if errors.Is(err, bufio.ErrBufferFull) {
			err = fmt.Errorf("line of more than %d bytes", readBufferSize)
		}
		return "", err
	}
	return strings.TrimRight(string(b), "\r\n"), nil
}

// readReply reads the single-line reply to a handshake command.
func (h *handshake) readReply() (string, error) {
	s, err := h.readLine()
	switch {
	case timedOut(err):
		h.logTimeout("no reply to a handshake command")
	case err != nil:
		h.logf(Warning, "Master did not respond to command during SYNC handshake: %s", err)
	}
	return s, err
}

func (h *handshake) ping() error {
	if h.skipPing {
		return nil
	}
	if err := h.send("PING"); err != nil {
		return err
	}
	s, err := h.readReply()
	if err != nil {
		return err
	}
	if !isAcceptablePingReply(s) {
		h.logf(Warning, "Error reply to PING from master: '%s'", s)
		return fmt.Errorf("ping: %s", s)
	}
	h.logf(Notice, "Master replied to PING, replication can continue...")
	return nil
}

// identify pings the master, authenticates, and announces this replica's address and capabilities.
func (h *handshake) identify() error {
	if err := h.ping(); err != nil {
		return err
	}
	if err := h.authenticate(); err != nil {
		return err
	}
	steps := h.replconfCommands()
	for _, st := range steps {
		if err := h.send(st...); err != nil {
			return err
		}
	}
	for _, st := range steps {
		s, err := h.readReply()
		if err != nil {
			return err
		}
		if strings.HasPrefix(s, "-") {
			h.logf(Notice, "(Non critical) Master does not understand REPLCONF %s: %s", st[1], s)
		}
	}
	return nil
}

// errStaleTerm means that, in no-loss mode, the sentinels have not appointed this master or have
// started a later term since.
var errStaleTerm = errors.New("the master is not active in the current no-loss term")

var errFenced = errors.New("waiting for a sentinel to send the current term")

// exchangeTerms sends this replica's no-loss term and dataset IDs (see [Copy]) to the master and reads
// the master's term. It returns errStaleTerm if that term is missing or outdated. It is a no-op outside
// no-loss mode.
func (h *handshake) exchangeTerms() error {
	if h.noLossCommand == nil {
		return nil
	}
	if err := h.send(h.noLossCommand...); err != nil {
		return err
	}
	s, err := h.readReply()
	if err != nil {
		return err
	}
	if h.fenced {
		h.logf(Notice, "No-loss mode: %s", errFenced)
		return errFenced
	}
	if digits, ok := strings.CutPrefix(s, "+"); ok {
		h.term, _ = strconv.ParseUint(digits, 10, 63)
	}
	if (h.term == 0 || h.term < h.minTerm) && !failpoint.Enabled(failpoint.OldStream) {
		h.logf(Notice, "MASTER %s is not the active master of no-loss term %d or later: %s", h.addr, h.minTerm, s)
		return errStaleTerm
	}
	return nil
}

// isAcceptablePingReply reports whether s is +PONG or an error expected for an unauthenticated PING.
func isAcceptablePingReply(s string) bool {
	return strings.HasPrefix(s, "+") || strings.HasPrefix(s, "-NOAUTH") ||
		strings.HasPrefix(s, "-NOPERM") || strings.HasPrefix(s, "-ERR operation not permitted")
}

// replconfCommands returns the REPLCONF commands that describe this replica. Error replies to them are
// not fatal.
func (h *handshake) replconfCommands() (st [][]string) {
	c := h.conf
	st = append(st, []string{"REPLCONF", "listening-port", strconv.Itoa(c.AnnouncePort)})
	if c.AnnounceIP != "" {
		st = append(st, []string{"REPLCONF", "ip-address", c.AnnounceIP})
	}
	st = append(st, []string{"REPLCONF", "capa", "eof", "capa", "psync2", "capa", capaFieldTTL, "capa", capaRDB14})
	if h.opt.Version != "" { // the link ID goes here, because a command may have only ten arguments before AUTH
		st = append(st, []string{"REPLCONF", "version", h.opt.Version, "capa", capaLinkID + h.linkID})
	}
	if c.Zone != 0 {
		st = append(st, []string{"REPLCONF", "capa", capaZone + c.Zone.String()})
	}
	if h.nodeID != "" { // Valkey's SHUTDOWN FAILOVER considers only replicas that have sent it
		st = append(st, []string{"REPLCONF", "SET-CLUSTER-NODE-ID", h.nodeID})
	}
	return st
}

// timedOut reports whether err is a timeout.
func timedOut(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) && ne.Timeout()
}

// readError formats err for the log, reporting EOF as a lost connection.
func readError(err error) string {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return "connection lost"
	}
	return err.Error()
}
