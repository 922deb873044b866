package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/dashboard"
	"github.com/vedette-ha/vedette/sentinel/internal/healthcheck"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// withSet runs f on the event loop if name is a monitored master.
func (o *dashboardSource) withSet(ctx context.Context, name string, f func(*loop, *failover.Master)) error {
	known := false
	if err := o.s.do(ctx, func(lp *loop) {
		if m := lp.m.Agreed().Master(name); m != nil {
			known = true
			f(lp, m)
		}
	}); err != nil || known {
		return err
	}
	return dashboard.ErrNoMaster{Name: name}
}

// Chart returns the history of a replica set over the span that ends now.
func (o *dashboardSource) Chart(ctx context.Context, name string, span time.Duration) (overview.Chart, error) {
	var c overview.Chart
	if err := o.withSet(ctx, name, func(lp *loop, _ *failover.Master) {
		set, now := lp.histories.Of(name), o.s.wallNow()
		c = set.Charts.Chart(now, span)
		c.Changes = set.Anonymous(now.Add(-span))
	}); err != nil {
		return overview.Chart{}, err
	}
	return c, nil
}

// Timeline returns all changes of a replica set that the sentinel remembers, newest first.
func (o *dashboardSource) Timeline(ctx context.Context, name string) ([]topology.Change, error) {
	var changes []topology.Change
	if err := o.s.refreshInfo(ctx, name); err != nil {
		return nil, err
	}
	if err := o.withSet(ctx, name, func(lp *loop, _ *failover.Master) { changes = lp.histories.Of(name).Anonymous(time.Time{}) }); err != nil {
		return nil, err
	}
	return changes, nil
}

// busiestTag routes the reply to INFO busiest into a buffered channel.
type busiestTag chan resp.Value

// Busiest asks each server of a replica set what uses its event loop.
func (o *dashboardSource) Busiest(ctx context.Context, name string) ([]overview.Busiest, error) {
	var list []overview.Busiest
	var replies []busiestTag
	if err := o.withSet(ctx, name, func(lp *loop, m *failover.Master) {
		for _, node := range lp.nodesOf(m) {
			entry, reply := overview.Busiest{Addr: lp.m.Shown(node.Addr).String()}, make(busiestTag, 1)
			switch n := lp.links[node]; {
			case n == nil || !n.responsive:
				entry.Error = errNoResponse
			case !n.parsedInfo.Traffic.Measured:
				entry.Error = "the server does not sample its requests"
			default:
				n.command.Send(reply, []any{m.Settings.Command("INFO"), "busiest"})
			}
			list, replies = append(list, entry), append(replies, reply)
		}
	}); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, healthcheck.Timeout)
	defer cancel()
	for i := range list {
		b := &list[i]
		if b.Error == "" {
			b.Busiest, b.Error = replies[i].await(ctx)
		}
		for _, consumers := range []*[]info.Consumer{&b.Commands, &b.Keys, &b.Clients} {
			*consumers = append([]info.Consumer{}, *consumers...) // not null in JSON
		}
		b.SlowLog = append([]info.SlowCall{}, b.SlowLog...)
	}
	return list, nil
}

const errNoResponse = "the server does not respond"

func (reply busiestTag) await(ctx context.Context) (top info.Busiest, failure string) {
	select {
	case v := <-reply:
		reply <- v
	case <-ctx.Done(): // an earlier server may have used up the time
	}
	if len(reply) == 0 {
		return top, errNoResponse
	}
	v := <-reply
	if err := v.Err(); err != nil {
		return top, err.Error()
	}
	return info.ParseServer(v.Text(), time.Time{}).Busiest, ""
}
