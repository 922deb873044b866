package recording

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/topology"
)

// The queries are run after each warning, and every queryInterval events. The replicated state is larger, and
// is examined every stateInterval events.
const (
	queryInterval = 101
	stateInterval = 1009
)

// Output is what a Machine returns for one event.
type Output struct {
	Actions  []failover.Action
	Deadline time.Time
	Queries  []any // results of the read-only methods, if they were called
}

// Replay feeds a recording to a new Machine, and calls visit after each event. The output is valid only
// during that call.
func Replay(in io.Reader, visit func(failover.Event, *Output)) error {
	r, config, err := newReader(in)
	if err != nil {
		return err
	}
	m, out := failover.New(config), &Output{}
	for i := 1; ; i++ {
		ev, err := r.next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		out.Actions = m.Step(ev)
		out.Deadline, out.Queries = m.NextDeadline(), nil
		if i%queryInterval == 0 || slices.ContainsFunc(out.Actions, isWarning) {
			out.Queries = query(m, timeOf(ev))
		}
		if i%stateInterval == 0 {
			out.Queries = append(out.Queries, m.Agreed())
		}
		visit(ev, out)
	}
}

func isWarning(a failover.Action) bool {
	p, ok := a.(failover.Publish)
	return ok && p.Level == failover.Warning
}

// query calls the methods on which the SENTINEL commands and the diagnosis are based.
func query(m *failover.Machine, now time.Time) []any {
	results := []any{m.TakeoverRisk(), m.Tilts(), m.StalledSince(now)}
	add := func(values ...any) { results = append(results, values...) }
	for _, name := range m.Names() {
		master := m.Agreed().Master(name)
		if master == nil {
			continue
		}
		add(m.Master(now, name))
		add(m.Usable(name))
		add(m.ConfirmedMaster(now, name))
		add(m.Sought(name))
		add(m.Replacing(name, master.Addr, failover.FailoverRequest{}))
		accept, err := m.AcceptData(name, master.Addr)
		if add(accept); err != nil {
			add(err.Error())
		}
		strict := master.Settings
		strict.OtherZone, strict.PreferAvailability = true, false
		add(m.Replicas(now, name), m.Sentinels(now, name), withoutEntries(m.Facts(now, name)), m.Members(name), m.MasterDown(master.Addr),
			m.Standby(name), m.NoLossBeginning(name), m.NoLossObjection(name, &master.Settings), m.StopsWrites(name, &strict),
			m.TakeoverRefusal(name, failover.FailoverRequest{Force: true}))
	}
	return results
}

// withoutEntries clears what the results of Master and Replicas already cover.
func withoutEntries(set *topology.Set) *topology.Set {
	if set != nil {
		for _, s := range set.Servers() {
			s.Entry = topology.Entry{}
		}
	}
	return set
}
