package sentinel

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/sentinel/link"
	"github.com/vedette-ha/vedette/sentinel/parse"
)

// directHello is a hello message that a peer published directly to this sentinel.
type directHello struct{ hello parse.Hello }

// peerCall is a closure in the queue of the peers' reports; see [Sentinel.doForPeer].
type peerCall func(*loop)

// handleReport converts a report from a link or peer into state machine events. Reports from closed
// links are ignored.
func (lp *loop) handleReport(ev any) {
	now := time.Now()
	switch ev := ev.(type) {
	case peerCall:
		lp.applyCommits() // read-your-writes, as for any closure
		ev(lp)
	case resolved:
		lp.step(failover.Resolved{At: now, Host: ev.host, IP: ev.ip})
	case link.Up:
		if lp.isCurrent(ev.Link) {
			lp.linkUp(ev.Link, now)
		}
	case link.Down:
		if lp.isCurrent(ev.Link) {
			lp.linkDown(ev, now)
		}
	case link.Reply:
		if lp.isCurrent(ev.Link) {
			lp.handleReply(ev, now)
		}
	case beatReport:
		lp.handleBeat(ev, now)
	case failover.PeerReport:
		ev.At = now
		lp.step(ev)
	case failover.PeerSight:
		ev.At = now
		lp.step(ev)
	case checkDue:
		if lp.isCurrent(ev.node.command) {
			lp.handleCheckDue(ev.node, now)
		}
	case checkDone:
		if lp.isCurrent(ev.node.command) {
			lp.handleCheck(ev.node, ev.check, now)
		}
	case peerObservation:
		lp.storeObservation(ev, now)
	case peerTimeline:
		if lp.sentinels[ev.from] != nil {
			lp.recordChanges(ev.master, ev.changes...)
		}
	case directHello:
		lp.handleHello(failover.Node{}, ev.hello, now)
	case link.Message:
		if lp.isCurrent(ev.Link) {
			lp.handleMessage(ev.Link.Node, ev.Payload, now)
		}
	}
}

// handleMessage handles a message on a node's __sentinel__:hello channel, from a sentinel or from the
// data server itself.
func (lp *loop) handleMessage(node failover.Node, payload []byte, now time.Time) {
	switch runID, stopped := bytes.CutPrefix(payload, []byte(lineage.NoteStopped)); {
	case stopped:
		lp.step(failover.Stopped{At: now, Node: node, RunID: string(runID)})
	case string(payload) == lineage.NoteHandover:
		lp.step(failover.HandoverAsked{At: now, Node: node})
	case string(payload) == lineage.NoteFiles:
		lp.step(failover.Wished{At: now, Node: node, Files: true})
	case string(payload) == parse.WishNote:
		lp.step(failover.Wished{At: now, Node: node})
	default:
		if h, err := parse.ReadHello(payload); err == nil {
			lp.handleHello(node, h, now)
		}
	}
}

func (lp *loop) linkUp(l *link.Link, now time.Time) {
	node := l.Node
	if l.Channel == link.PubSub {
		lp.step(failover.PubSubUp{At: now, Node: node})
		return
	}
	lp.links[node].connections++
	lp.links[node].service.LinkUp(now)
	lp.links[node].retryHeartbeats()
	if ip := lp.localIPForOthers(l); ip != "" {
		lp.s.setOwnIP(ip)
	}
	if ip := lp.s.resolver.Last(node.Addr.Host); ip != "" {
		lp.step(failover.Resolved{At: now, Host: node.Addr.Host, IP: ip})
	}
	localIP := l.LocalIP()
	if announced := lp.s.settings().AnnounceIP; net.ParseIP(announced) != nil {
		localIP = announced // behind NAT, other hosts know only this one
	}
	lp.step(failover.LinkUp{At: now, Node: node, LocalIP: localIP})
}

func (lp *loop) linkDown(ev link.Down, now time.Time) {
	delete(lp.pendingPings, ev.Link)
	if ev.Link.Channel == link.PubSub {
		lp.step(failover.PubSubDown{At: now, Node: ev.Link.Node})
		return
	}
	lp.setResponsive(ev.Link.Node, false)
	lp.links[ev.Link.Node].service.LinkDown(ev.Fault())
	lp.logCertError(ev)
	lp.recordDisconnectReason(ev)
	lp.step(failover.LinkDown{
		At: now, Node: ev.Link.Node, Fault: ev.Fault(), Unresolved: ev.Unresolved(),
		Certificate: tlsconfig.DescribeCertError(ev.Cause),
	})
}

// recordDisconnectReason records why a connection closed. If the cause is unknown, the previous reason
// is kept.
func (lp *loop) recordDisconnectReason(ev link.Down) {
	serverErr, hasServerErr := ev.Told()
	var mismatch tlsconfig.TLSMismatchError
	switch n := lp.links[ev.Link.Node]; {
	case hasServerErr:
		n.lastError = serverErr
	case errors.As(ev.Cause, &mismatch):
		n.lastError, n.tlsMismatch = mismatch.Error(), mismatch.Error()
	case errors.Is(ev.Cause, resp.ErrBadReply):
		n.lastError = diagnosis.OtherProtocol
	case link.IsRefused(ev.Cause):
		n.lastError = ""
	}
}

// logCertError logs a link's TLS certificate error, unless it repeats the previous one.
func (lp *loop) logCertError(ev link.Down) {
	n, reason := lp.links[ev.Link.Node], tlsconfig.DescribeCertError(ev.Cause)
	if reason != "" && reason != n.certError {
		lp.s.log.Warn().Stringer("node", ev.Link.Node).Str("why", reason).Msg("TLS certificate rejected")
		n.certError = reason
	}
}

// handleReply converts the replies to a request into an event, according to the request's tag.
func (lp *loop) handleReply(ev link.Reply, now time.Time) {
	node, last := ev.Link.Node, ev.Values[len(ev.Values)-1]
	switch tag := ev.Tag.(type) {
	case pingTag:
		lp.handlePingReply(ev.Link, last, now)
	case infoTag:
		err := last.Err()
		if lp.links[node].infoError = ""; err != nil {
			lp.links[node].infoError = err.Error()
			lp.step(failover.InfoFailed{At: now, Node: node, Reply: classify(last)})
			return
		}
		parsed := lp.usableInfo(last.Text(), now)
		if !parsed.CertificateExpires.IsZero() {
			parsed.Expiring = tlsconfig.Urgency(parsed.CertificateExpires.Sub(now))
		}
		if parsed.MaxmemoryAuto > 0 || parsed.FollowsLimit() {
			lp.s.reconciler.MaxmemoryAwaited(node.Master)
		}
		lp.cacheInfo(node, now, last.Text(), parsed)
		lp.step(failover.InfoReply{At: now, Node: node, Info: parsed})
	case replicationInfoTag:
		if last.Err() == nil {
			parsed := lp.usableInfo(last.Text(), now)
			lp.step(failover.RollCall{At: now, Node: node, Replicas: parsed.Replicas, NoLoss: parsed.NoLoss, Shard: parsed.Shard, Info: parsed})
		}
	case busiestTag:
		tag <- last
	case commandStatsTag:
		lp.links[node].service.RecordCommandStats(now, last.Text())
	case sendTag:
		lp.step(failover.SendReply{At: now, Node: node, Seq: tag.seq, Err: firstError(tag.commands, ev.Values)})
	case failover.AskSupport:
		lp.handleSupportReply(tag, last)
	case downTag:
		if a := last.Array; len(a) == 3 {
			lp.step(failover.PeerReport{
				At: now, From: node.Sentinel, Master: tag.master, Addr: tag.addr, Down: a[0].Int == 1, Solicited: true,
			})
		}
	}
}

// usableInfo parses a node's INFO, dropping replicas listed by host name unless resolve-hostnames is
// on.
func (lp *loop) usableInfo(text string, now time.Time) info.Server {
	parsed := info.ParseServer(text, lp.s.opts.Wall(now))
	parsed.Replicas = slices.DeleteFunc(parsed.Replicas, func(a failover.Addr) bool { return !lp.s.usable(a.Host) })
	return parsed
}

func (lp *loop) handlePingReply(l *link.Link, v resp.Value, now time.Time) {
	delete(lp.pendingPings, l)
	class := classify(v)
	if lp.links[l.Node].lastError = ""; v.Err() != nil && class != failover.ReplyLoading && class != failover.ReplyMasterDown {
		lp.links[l.Node].lastError = v.Err().Error()
	}
	if class == failover.ReplyPong || class == failover.ReplyLoading || class == failover.ReplyMasterDown {
		lp.setResponsive(l.Node, true)
	}
	n := lp.links[l.Node]
	lp.syncHeartbeats(n)
	sent := n.service.TakePing()
	lp.step(failover.PingReply{At: now, Node: l.Node, Reply: class}) // first, so that it detects a stall of this process
	lp.timePing(n, sent, now)
}

// classify returns the kind of a reply to PING or INFO.
func classify(v resp.Value) failover.Reply {
	err := v.Err()
	if err == nil {
		if v.Text() == "PONG" {
			return failover.ReplyPong
		}
		return failover.ReplyOther
	}
	var e *resp.Error
	if !errors.As(err, &e) {
		return failover.ReplyOther
	}
	switch e.Prefix() {
	case "LOADING":
		return failover.ReplyLoading
	case "MASTERDOWN":
		return failover.ReplyMasterDown
	case "BUSY":
		return failover.ReplyBusy
	case "MISCONF":
		return failover.ReplyMisconf
	case "NOAUTH", "WRONGPASS":
		return failover.ReplyNoAuth
	case "NOPERM":
		return failover.ReplyNoPerm
	}
	if strings.HasPrefix(e.Error(), "ERR unknown command") {
		return failover.ReplyUnknown
	}
	return failover.ReplyOther
}

// firstError returns the first significant error in the replies to a transaction, or "". Errors up to
// and including EXEC count, as does the result of the first queued command. Later commands may fail, as
// CONFIG REWRITE does on a server without a config file.
func firstError(commands [][]string, values []resp.Value) string {
	for i, v := range values {
		exec := i < len(commands) && commands[i][0] == "EXEC"
		if exec && v.Err() == nil && len(v.Array) > 0 {
			v = v.Array[0]
		}
		if err := v.Err(); err != nil {
			return err.Error()
		}
		if exec {
			break
		}
	}
	return ""
}

// handleHello handles a hello message received through the data node via, or directly if via is zero.
func (lp *loop) handleHello(via failover.Node, h parse.Hello, now time.Time) {
	addr := failover.Addr{Host: h.IP, Port: h.Port}
	if h.ID == lp.s.id {
		lp.s.checkDuplicateID(addr)
		return
	}
	claim := failover.Hello{At: now, ID: h.ID, Name: h.Master, Master: failover.Addr{Host: h.MasterIP, Port: h.MasterPort}}
	if lp.m.FromOtherCluster(via, h.ID, h.Master) || lp.m.FromOtherDeployment(via, claim) {
		lp.step(failover.OtherHello{Hello: claim, Node: via, Authentic: lp.s.quorum.Authentic(h.Text(), h.Code)})
		return
	}
	if !lp.s.usable(h.IP) {
		return
	}
	if !lp.s.usable(h.MasterIP) {
		// Epoch 0 keeps the state machine from adopting the unusable master address.
		h.ConfigEpoch = 0
	}
	at, all := lp.s.quorum.Heard(h.ID, addr.String(), h.Text(), h.Code)
	if addr, _ = failover.ParseAddr(at); addr.IsZero() {
		return
	}
	if !all {
		h.Epoch, h.ConfigEpoch = 0, 0
	}
	lp.step(failover.Hello{
		At: now, ID: h.ID, Addr: addr, CurrentEpoch: h.Epoch, Name: h.Master,
		Master: failover.Addr{Host: h.MasterIP, Port: h.MasterPort}, ConfigEpoch: h.ConfigEpoch,
	})
}

// setResponsive records whether a node replies to PING. It notifies package quorum when the number of
// responsive data nodes changes to or from zero.
func (lp *loop) setResponsive(node failover.Node, responsive bool) {
	n := lp.links[node]
	if n.responsive == responsive {
		return
	}
	n.responsive = responsive
	n.service.ResponsivenessChanged(time.Now())
	if node.IsSentinel() {
		return
	}
	before := lp.responsiveNodes
	if lp.responsiveNodes--; responsive {
		lp.responsiveNodes += 2
	}
	if (before > 0) != (lp.responsiveNodes > 0) {
		lp.s.quorum.SawDataNode(lp.responsiveNodes > 0)
	}
}
