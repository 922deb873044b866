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
			s[m.Replicas[j].Addr] = m.Replicas[j].Progress
		}
	}
	return s
}

// Sampler returns a function that asks the given data servers for their progress.
func (d *Deployment) Sampler(ctx context.Context, addrs ...string) func() waits.Sample {
	return func() waits.Sample {
		s := waits.Sample{}
		for _, addr := range addrs {
			if v, err := d.Data(ctx, addr, "INFO"); err == nil {
				s[addr] = new(info.ParseServer(v.Text(), time.Time{})).Progress()
			}
		}
		return s
	}
}
