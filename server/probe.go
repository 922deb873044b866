package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/traffic"
)

// A proxy's probe passes the checks of a write, and its reply is held like that of a write. What it appends to
// the replication stream is a REPLCONF GETACK, which every version of Redis and Vedette knows to change no data.
// The AOF records only the new offset.

// minProbeInterval limits what any number of proxies add to the replication stream.
const minProbeInterval = 500 * time.Millisecond

// isProbe reports whether a PING with this argument is a probe. Like a tunnel, that needs a proxy's permission.
func (c *session) isProbe(message []byte) bool {
	return string(message) == proxymsg.ProbeRequest && c.MayWait() && c.resumable == nil && c.user.MayRun("proxy.tunnel")
}

// runProbe returns the reply to a probe.
func (s *Server) runProbe(c *session) string {
	if err := s.refusal(admission.Probe); err != nil {
		return proxymsg.ProbeRefused + err.Error()
	}
	if t := &s.requests; s.loop.TurnMono-t.probedAt >= minProbeInterval {
		t.probedAt = s.loop.TurnMono
		s.repl.RequestProbeAcks()
		s.wakeReplicas()
		t.follow(timedRequest{Sample: traffic.Sample{Kind: info.Write}, c: c, replyEnd: c.outputPosition() + 1, at: s.cmdMono, probe: true})
	}
	c.Wrote()
	c.accessedKeys = s.noLoss.IsMaster()
	if s.onlyAdminMayWrite() {
		return proxymsg.ProbeReadOnly
	}
	return proxymsg.ProbeOK
}

// onlyAdminMayWrite reports whether applications can log in as the default user, but no user other than the
// administrator of the reference deployment may write, and no write is succeeding.
func (s *Server) onlyAdminMayWrite() bool {
	if u := s.users.Default(); !u.Enabled() || s.mayWrite(u) {
		return false
	}
	for _, name := range s.users.Names() {
		if name != "admin" && s.mayWrite(s.users.Get(name)) {
			return false
		}
	}
	return s.requests.Recent(info.Write).P50 == 0
}

func (s *Server) mayWrite(u *acl.User) (may bool) {
	if !u.Enabled() || !u.HasKeys() {
		return false
	}
	may = u.MayRun("set")
	s.table.Each(func(cmd *command.Command) { may = may || cmd.Has(command.Write) && cmd.HasKeys() && u.MayRun(cmd.Full) })
	return may
}
