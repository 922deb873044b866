package sentinel

import (
	"bytes"
	"errors"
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

// helloHeard is a hello that another sentinel has published to this one.
type helloHeard struct{ hello parse.Hello }

// report turns a report of a link or a peer into events for the machine. Reports of a link that was closed
// meanwhile are ignored.
func (lp *loop) report(ev any) {
	now := time.Now()
	switch ev := ev.(type) {
	case resolved:
		lp.step(failover.Resolved{At: now, Host: ev.host, IP: ev.ip})
	case link.Up:
		if lp.current(ev.Link) {
			lp.linkUp(ev.Link, now)
		}
	case link.Down:
		if lp.current(ev.Link) {
			lp.linkDown(ev, now)
		}
	case link.Reply:
		if lp.current(ev.Link) {
			lp.reply(ev, now)
		}
	case failover.PeerReport:
		ev.At = now
		lp.step(ev)
	case failover.PeerSight:
		ev.At = now
		lp.step(ev)
	case helloHeard:
		lp.heard(failover.Node{}, ev.hello, now)
	case link.Message:
		if lp.current(ev.Link) {
			lp.message(ev.Link.Node, ev.Payload, now)
		}
	}
}

// message handles what a data server or a sentinel has published on a node's hello channel.
func (lp *loop) message(node failover.Node, payload []byte, now time.Time) {
	switch runID, stopped := bytes.CutPrefix(payload, []byte(lineage.NoteStopped)); {
	case stopped:
		lp.step(failover.Stopped{At: now, Node: node, RunID: string(runID)})
	case string(payload) == lineage.NoteHandover:
		lp.step(failover.HandoverAsked{At: now, Node: node})
	case string(payload) == parse.WishNote:
		lp.step(failover.Wished{At: now, Node: node})
	default:
		if h, err := parse.ReadHello(payload); err == nil {
			lp.heard(node, h, now)
		}
	}
}

func (lp *loop) linkUp(l *link.Link, now time.Time) {
	node := l.Node
	if l.Channel == link.PubSub {
		lp.step(failover.PubSubUp{At: now, Node: node})
		return
	}
	if ip := l.LocalIP(); ip != "" {
		lp.s.sawOwnIP(ip)
	}
	if ip := lp.s.names.Last(node.Addr.Host); ip != "" {
		lp.step(failover.Resolved{At: now, Host: node.Addr.Host, IP: ip})
	}
	lp.step(failover.LinkUp{At: now, Node: node})
}

func (lp *loop) linkDown(ev link.Down, now time.Time) {
	delete(lp.waiting, ev.Link)
	if ev.Link.Channel == link.PubSub {
		lp.step(failover.PubSubDown{At: now, Node: ev.Link.Node})
		return
	}
	lp.noteAnswers(ev.Link.Node, false)
	lp.noteCertificate(ev)
	lp.noteReason(ev)
	lp.step(failover.LinkDown{
		At: now, Node: ev.Link.Node, Fault: ev.Fault(), Unresolved: ev.Unresolved(),
		Certificate: tlsconfig.DescribeCertError(ev.Cause),
	})
}

// noteReason stores why a connection ended, if that is known. Otherwise the last reason stays.
func (lp *loop) noteReason(ev link.Down) {
	told, wasTold := ev.Told()
	var language tlsconfig.TLSMismatchError
	switch n := lp.links[ev.Link.Node]; {
	case wasTold:
		n.reason = told
	case errors.As(ev.Cause, &language):
		n.reason, n.tlsMismatch = language.Error(), language.Error()
	case errors.Is(ev.Cause, resp.ErrBadReply):
		n.reason = diagnosis.OtherProtocol
	case link.IsRefused(ev.Cause):
		n.reason = ""
	}
}

// noteCertificate logs that a link failed because of a TLS certificate, once for each reason.
func (lp *loop) noteCertificate(ev link.Down) {
	n, why := lp.links[ev.Link.Node], tlsconfig.DescribeCertError(ev.Cause)
	if why != "" && why != n.certificate {
		lp.s.log.Warn().Stringer("node", ev.Link.Node).Str("why", why).Msg("a TLS certificate is not accepted")
		n.certificate = why
	}
}

// reply turns the replies to a command into an event, by the tag of the command.
func (lp *loop) reply(ev link.Reply, now time.Time) {
	node, last := ev.Link.Node, ev.Values[len(ev.Values)-1]
	switch tag := ev.Tag.(type) {
	case pingTag:
		lp.pong(ev.Link, last, now)
	case infoTag:
		err := last.Err()
		if lp.links[node].noInfo = ""; err != nil {
			lp.links[node].noInfo = err.Error()
			lp.step(failover.InfoFailed{At: now, Node: node, Reply: classify(last)})
			return
		}
		said := lp.usableInfo(last.Text(), now)
		if !said.CertificateExpires.IsZero() {
			said.Expiring = tlsconfig.Urgency(said.CertificateExpires.Sub(now))
		}
		lp.keepInfo(node, now, last.Text(), said)
		lp.step(failover.InfoReply{At: now, Node: node, Info: said})
	case rollTag:
		if last.Err() == nil {
			said := lp.usableInfo(last.Text(), now)
			lp.step(failover.RollCall{At: now, Node: node, Replicas: said.Replicas, NoLoss: said.NoLoss, Shard: said.Shard, Info: said})
		}
	case sendTag:
		lp.step(failover.SendReply{At: now, Node: node, Seq: tag.seq, Err: firstError(tag.commands, ev.Values)})
	case downTag:
		if a := last.Array; len(a) == 3 {
			lp.step(failover.PeerReport{
				At: now, From: node.Sentinel, Master: tag.master, Addr: tag.addr, Down: a[0].Int == 1, Solicited: true,
			})
		}
	}
}

// usableInfo returns the INFO of a node, without the replicas whose addresses may not be used.
func (lp *loop) usableInfo(text string, now time.Time) info.Server {
	said := info.ParseServer(text, lp.s.opts.Wall(now))
	said.Replicas = slices.DeleteFunc(said.Replicas, func(a failover.Addr) bool { return !lp.s.usable(a.Host) })
	return said
}

func (lp *loop) pong(l *link.Link, v resp.Value, now time.Time) {
	delete(lp.waiting, l)
	class := classify(v)
	if lp.links[l.Node].reason = ""; v.Err() != nil && class != failover.ReplyLoading && class != failover.ReplyMasterDown {
		lp.links[l.Node].reason = v.Err().Error()
	}
	if class == failover.ReplyPong || class == failover.ReplyLoading || class == failover.ReplyMasterDown {
		lp.noteAnswers(l.Node, true)
	}
	lp.step(failover.PingReply{At: now, Node: l.Node, Reply: class})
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

// firstError returns the first error that counts among the replies to a transaction, empty if there is
// none: an error before or of EXEC, or of the first command inside it. The others may fail: CONFIG REWRITE
// does on a server without a file.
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

// heard handles a hello message, from the data node via or, if that is zero, published to this sentinel.
func (lp *loop) heard(via failover.Node, h parse.Hello, now time.Time) {
	addr := failover.Addr{Host: h.IP, Port: h.Port}
	if h.ID == lp.s.id {
		lp.s.sawOurself(addr)
		return
	}
	if lp.m.FromOtherCluster(via, h.ID, h.Master) {
		lp.step(failover.OtherHello{
			Hello: failover.Hello{At: now, ID: h.ID, Name: h.Master, Master: failover.Addr{Host: h.MasterIP, Port: h.MasterPort}},
			Node:  via, Authentic: lp.s.quorum.Authentic(h.Text(), h.Code),
		})
		return
	}
	if !lp.s.usable(h.IP) {
		return
	}
	if !lp.s.usable(h.MasterIP) {
		h.ConfigEpoch = 0 // so that the machine does not follow the address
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

// noteAnswers notes whether a node answers. It tells the quorum when the first data node answers, and when
// none does any more.
func (lp *loop) noteAnswers(node failover.Node, answers bool) {
	n := lp.links[node]
	if n.answers == answers {
		return
	}
	n.answers = answers
	if node.IsSentinel() {
		return
	}
	before := lp.answering
	if lp.answering--; answers {
		lp.answering += 2
	}
	if (before > 0) != (lp.answering > 0) {
		lp.s.quorum.SawDataNode(lp.answering > 0)
	}
}
