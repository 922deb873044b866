package admin

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/internal/admin/waits"
	"github.com/vedette-ha/vedette/internal/info"
)

// Progress returns the progress of all data servers in p.
func (p *Snapshot) Progress() waits.Sample {
	s := waits.Sample{}
	for i := range p.Masters {
		m := &p.Masters[i]
		s[m.Addr] = m.Progress
		for j := range m.Replicas {
			r := &m.Replicas[j]
			s[r.Addr] = r.Progress
			s.AddLag(r.Addr, r.Offset, m.Offset)
		}
	}
	return s
}

// Sampler returns a function that asks the given data servers for their progress.
func (d *Deployment) Sampler(ctx context.Context, addrs ...string) func() waits.Sample {
	return func() waits.Sample {
		s, servers, highest := waits.Sample{}, map[string]*info.Server{}, map[string]int64{}
		for _, addr := range addrs {
			if v, err := d.Data(ctx, addr, "INFO"); err == nil {
				server := new(info.ParseServer(v.Text(), time.Time{}))
				servers[addr], highest[server.ReplID] = server, max(highest[server.ReplID], server.MasterOffset)
			}
		}
		for addr, server := range servers {
			s[addr] = server.Progress()
			s.AddLag(addr, server.MasterOffset, highest[server.ReplID])
		}
		return s
	}
}
