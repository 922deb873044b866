package gate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
)

// CheckStarts has each process check its next start now, which includes running a newly installed binary. A
// result from before the call would miss a binary or file that was replaced a moment ago.
func (g *Gate) CheckStarts(ctx context.Context, list ...Process) error {
	if slices.Contains(g.Ignore, string(diagnosis.KindNextStart)) {
		return nil
	}
	began := time.Now()
	list = slices.DeleteFunc(slices.Clone(list), func(p Process) bool { return p.RunID == "" })
	return service.Await(ctx, "the processes to check their next start", ExitWait, g.Progress, func() (done bool, err error) {
		var waiting []Process
		for _, p := range list {
			query := g.d.Data
			if p.Role == service.Sentinel {
				query = g.d.Sentinel
			}
			elapsed := time.Since(began)
			reply, err := query(ctx, p.Addr, "INFO", "stats", info.StartCheckSection)
			age, checks := info.Map(reply.Text())[info.StartCheckField]
			if err != nil || !checks { // an older version, or a fault that the health check reports
				continue
			}
			if ms := info.Int(age, -1); ms < 0 || ms >= elapsed.Milliseconds() {
				waiting = append(waiting, p)
				continue
			}
			for _, s := range info.ParseServer(reply.Text(), time.Time{}).Signals {
				if s.Class == info.SignalStart {
					return true, fmt.Errorf("the %v would not start again: %s\nFix this first, or accept it with --ignore %s", p, s.Text, diagnosis.KindNextStart)
				}
			}
		}
		if list = waiting; len(list) > 0 {
			return false, fmt.Errorf("the %v has not finished its check", list[0])
		}
		return true, nil
	})
}
