package containment

import (
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/internal/quarantine"
)

// Every sentinel sends the quarantine on its own command link. So the server has it before it gets any later command
// of that sentinel that lets it serve.

// lists is what this sentinel has sent to the servers.
type lists struct {
	source  listSource
	current quarantine.List // without Index and Rules, which change with time
	sent    monitor.PerServer[sentList]
}

// listSource is everything on which a list's tag depends.
type listSource struct {
	state             *quarantine.State
	cluster, password string
	downAfter         time.Duration
	enabled           bool // fast detection is in effect
}

type sentList struct {
	tag string
	at  time.Time
}

func (c *Supervisor) currentList() *quarantine.List {
	s := c.Settings()
	source := listSource{c.Quarantine(), c.Replicated().Cluster, s.AuthPass, s.DownAfter, s.UsesHeartbeats()}
	if source != c.lists.source {
		c.lists.source, c.lists.current = source, source.list()
	}
	return &c.lists.current
}

func (s listSource) list() quarantine.List {
	list := quarantine.List{Cluster: s.cluster, Patience: s.state.Patience(s.downAfter)}
	// Whoever knows the sentinels' password can read the data anyway.
	list.Key = fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "request digests %+q %+q", s.cluster, s.password)))
	var revision uint64
	if s.state != nil {
		revision = s.state.Revision
		if len(s.state.Entries) > 0 {
			list.Key = s.state.Key
		}
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %d", list.Key, list.Patience, revision))
	list.Tag = fmt.Sprintf("%x", sum[:4])
	if !s.enabled {
		list.Tag = quarantine.NoList
	}
	return list
}

// needsList reports whether n supports the quarantine, and may lack the current one.
func (c *Supervisor) needsList(n *monitor.Server) bool {
	if !n.Up || n.Info.Quarantine == "" {
		return false
	}
	sent, tag := c.lists.sent.Get(n), c.currentList().Tag
	if n.InfoSentAt.After(sent.at) {
		return n.Info.Quarantine != tag
	}
	return sent.tag != tag || n.ChangedAt.After(sent.at)
}

func (c *Supervisor) sendList(n *monitor.Server) {
	list := *c.currentList()
	list.Index, list.Rules = c.Replicated().Index, c.Quarantine().Rules(c.host.AgreedTime())
	*c.lists.sent.At(n) = sentList{tag: list.Tag, at: c.Now()}
	c.host.Send(n, commands.PurposeQuarantine, false, []string{c.Settings().Command("SLAVEOF"), quarantine.Keyword, list.Encode()})
}
