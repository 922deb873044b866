package reconcile

import (
	"context"
	"errors"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/desired/remote"
)

// This file replaces "maxmemory auto:N" with a size. That is not a managed setting, which would override a later
// CONFIG SET or Helm value. The servers' own configuration is the only record, so a new leader can continue.

// awaitedFor is how long a call of [Reconciler.MaxmemoryAwaited] lasts. It spans several INFO periods.
const awaitedFor = 30 * time.Second

// MaxmemoryAwaited reports that a server of the replica set waits for its maxmemory. It does not block.
func (r *Reconciler) MaxmemoryAwaited(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status(name).awaitedUntil = time.Now().Add(awaitedFor)
	r.Wake()
}

func (r *Reconciler) awaited(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sets[name] != nil && time.Now().Before(r.sets[name].awaitedUntil)
}

// initMaxmemory sets and saves maxmemory on the servers that wait for it.
func (r *Reconciler) initMaxmemory(ctx context.Context, set Set, status *setStatus, read []*desired.Server) {
	value := set.State.InitialMaxmemory(read)
	state, item := &desired.State{Settings: map[string]string{"maxmemory": value}}, desired.Item{Kind: desired.KindSetting, Name: "maxmemory"}
	for _, server := range read {
		if value == "" || server == nil || !server.AwaitsMaxmemory() {
			continue
		}
		err := r.withServer(ctx, set, server.Addr, set.logins(), func(s remote.Server) error {
			// An operator may have set it while a slow server delayed the visit.
			if now, err := s.Read(ctx); err != nil || !now.AwaitsMaxmemory() {
				return err
			}
			if _, err := r.apply(ctx, set, s, state, []desired.Item{item}); err != nil {
				return err
			}
			r.host.Initialized(set.Name, s.Addr, value)
			_, err := s.Save(ctx, state, server) // a server that refuses waits again after a restart
			return err
		})
		if err != nil && !errors.Is(err, errNotLeader) && ctx.Err() == nil && client.Reason(err) != status.initError {
			status.initError = client.Reason(err)
			r.host.Failed(set.Name, server.Addr, status.initError)
		}
	}
}
