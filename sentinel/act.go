package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/sentinel/parse"
)

// What a reply on a command link answers.
type (
	pingTag struct{}
	infoTag struct{}
	rollTag struct{} // INFO replication
	sendTag struct {
		seq      uint64
		commands [][]string
	}
	downTag struct { // SENTINEL IS-MASTER-DOWN-BY-ADDR
		master string
		addr   failover.Addr
	}
)

// act does one thing the machine asks for. It only routes.
func (lp *loop) act(a failover.Action) {
	switch a := a.(type) {
	case failover.Connect:
		lp.connect(a)
	case failover.Disconnect:
		lp.disconnect(a.Node)
	case failover.Reconnect:
		lp.reconnect(a.Node)
	case failover.Ping:
		lp.ping(a)
	case failover.AskInfo:
		lp.askInfo(a)
	case failover.CallRoll:
		lp.sendTo(a.Node, rollTag{}, []any{a.Command, "replication"})
	case failover.SayHello:
		lp.sayHello(a)
	case failover.Send:
		lp.send(a)
	case failover.Report:
		lp.tellPeers(a)
	case failover.AskMasterDown:
		lp.askMasterDown(a)
	case failover.Propose:
		lp.propose(a.Command)
	case failover.Renew:
		lp.askRenewal(a)
	case failover.AnswerRenew:
		lp.answerRenew(a)
	case failover.Answer:
		lp.answerRequest(a)
	case failover.Publish:
		lp.s.publish(a)
		lp.s.simulate(a.Event)
	case failover.RunScript:
		lp.s.scripts.Add(a.Path, a.Args)
	case failover.RunCheck:
		lp.runCheck(a)
	case failover.Sight:
		lp.sendTo(failover.Node{Sentinel: a.To}, nil, []any{"SENTINEL", "RAFT", "SIGHT", lp.s.id, a.Nodes})
	case failover.Yield:
		lp.yield(a)
	case failover.TendCluster:
		lp.tendCluster(a)
	case failover.Rewrite:
		signal(lp.s.rewrite)
	default:
		panic("sentinel: unknown action")
	}
}

// sendTo sends commands on a node's command link; false if that is down or full.
func (lp *loop) sendTo(node failover.Node, tag any, cmds ...[]any) bool {
	n := lp.links[node]
	return n != nil && n.command.Send(tag, cmds...)
}

func (lp *loop) ping(a failover.Ping) {
	n := lp.links[a.Node]
	if n == nil || !n.command.Send(pingTag{}, []any{a.Command}) {
		return
	}
	if _, waits := lp.waiting[n.command]; !waits {
		lp.waiting[n.command] = &owed{overdue: time.Now().Add(a.Patience)}
	}
}

// askInfo sends INFO. The machine always gets an answer, InfoFailed if nothing could be sent, or the
// end of the link.
func (lp *loop) askInfo(a failover.AskInfo) {
	if !lp.sendTo(a.Node, infoTag{}, []any{a.Command}) {
		lp.step(failover.InfoFailed{At: time.Now(), Node: a.Node, Reply: failover.ReplyOther})
	}
}

// sayHello introduces this sentinel with the address of announce-ip, else the one it has on this
// connection.
func (lp *loop) sayHello(a failover.SayHello) {
	n := lp.links[a.Node]
	if n == nil {
		return
	}
	ip, ownPort := lp.s.announced(n.command.LocalIP())
	if ip == "" {
		return
	}
	h := parse.Hello{
		IP: ip, Port: ownPort, ID: lp.s.id, Epoch: a.CurrentEpoch, Master: a.Master,
		MasterIP: a.Addr.Host, MasterPort: a.Addr.Port, ConfigEpoch: a.ConfigEpoch,
	}
	h.Code = lp.s.quorum.SignHello(h.Text())
	n.command.Send(nil, []any{a.Command, frontend.HelloChannel, h.String()})
}

// tellPeers passes our view of a master to one sentinel, or to all that are not Redis's.
func (lp *loop) tellPeers(a failover.Report) {
	down := "0"
	if a.Down {
		down = "1"
	}
	cmd := []any{"SENTINEL", "RAFT", "REPORT", lp.s.id, a.Master, a.Addr.Host, a.Addr.Port, a.Epoch, down}
	for id, n := range lp.sentinels {
		if a.To == id || a.To == "" && !lp.peers[id].Foreign {
			n.command.Send(nil, cmd)
		}
	}
}

func (lp *loop) askMasterDown(a failover.AskMasterDown) {
	lp.sendTo(failover.Node{Sentinel: a.To}, downTag{a.Master, a.Addr}, []any{
		"SENTINEL", "IS-MASTER-DOWN-BY-ADDR", lp.m.Shown(a.Addr).Host, a.Addr.Port, a.CurrentEpoch, "*",
	})
}

// propose puts a command into the log. Its outcome is a commit or ProposalFailed.
func (lp *loop) propose(c failover.Command) {
	failed := func(lp *loop) { lp.step(failover.ProposalFailed{At: time.Now(), ID: c.ID}) }
	if !lp.s.background(lp.ctx, func(ctx context.Context) {
		if _, err := lp.s.quorum.Propose(ctx, c); err != nil {
			lp.s.log.Debug().Err(err).Str("kind", c.Kind()).Msg("a proposal to the other sentinels failed")
			_ = lp.s.do(ctx, failed)
		}
	}) {
		failed(lp)
	}
}

func (lp *loop) answerRequest(a failover.Answer) {
	if f := lp.answer[a.Token]; f != nil {
		delete(lp.answer, a.Token)
		f(a.Err)
	}
}

// yield has another sentinel lead.
func (lp *loop) yield(a failover.Yield) {
	lp.s.log.Warn().Str("to", a.To).Int("reaches", a.Reaches).Int("here", a.Here).
		Msg("another sentinel reaches more data nodes: it becomes the leader")
	lp.s.background(lp.ctx, func(context.Context) {
		if err := lp.s.quorum.HandOver(a.To); err != nil {
			lp.s.log.Warn().Err(err).Msg("the leadership cannot be handed over")
		}
	})
}
