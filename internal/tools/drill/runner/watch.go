package runner

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/drill"
)

// event is a line of the timeline before its milliseconds are known.
type event struct {
	at   time.Time
	line drill.Line
}

// again is how long to wait before a sentinel that is gone is called again.
const again = 200 * time.Millisecond

// watch listens to one sentinel until ctx ends. ready is called once, when it listens or
// cannot.
func (s *Session) watch(ctx context.Context, addr string, ready func()) {
	once := sync.OnceFunc(ready)
	defer once()
	for ctx.Err() == nil {
		s.listen(ctx, addr, once)
		once()
		select {
		case <-ctx.Done():
		case <-time.After(again):
		}
	}
}

func (s *Session) listen(ctx context.Context, addr string, ready func()) {
	dialing, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := client.Dial(dialing, "tcp", addr, s.o.Access.Sentinel)
	if err != nil {
		return
	}
	link := client.NewLink(conn, client.LinkOptions{Push: func(v resp.Value, at time.Time) {
		if len(v.Array) == 3 && v.Array[0].Text() == "psubscribe" {
			ready()
		}
		if len(v.Array) == 4 && v.Array[0].Text() == "pmessage" {
			s.heard(addr, v.Array[2].Text(), v.Array[3].Text(), at)
		}
	}})
	if err := link.Subscribe("PSUBSCRIBE", "*"); err != nil {
		conn.Close()
		return
	}
	if err := link.Run(ctx); ctx.Err() == nil && err != nil {
		s.note(event{time.Now(), drill.Line{Who: addr, Role: "sentinel", What: "is gone"}})
	}
}

// heard takes an event of a sentinel.
func (s *Session) heard(addr, channel, payload string, at time.Time) {
	text, ok := drill.SentinelEvent(channel, payload, s.name, func(id string) string {
		if known := s.ids[id]; known != "" {
			return known
		}
		return id
	})
	if !ok {
		return
	}
	if _, master, found := strings.Cut(text, " → "); found && channel == "+switch-master" {
		s.probe.Turn(master)
	}
	s.note(event{at, drill.Line{Who: addr, Role: "sentinel", What: channel, Text: text}})
}

// idsOf are the addresses of the sentinels by their ids.
func idsOf(p *admin.Snapshot) map[string]string {
	ids := map[string]string{}
	for _, g := range p.Sentinels {
		ids[g.ID] = g.Addr
	}
	return ids
}
