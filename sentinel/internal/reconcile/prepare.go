package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/desired/remote"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
)

// ErrNotAdministrator is returned, wrapped, if a change was requested without sufficient permissions.
var ErrNotAdministrator = errors.New("this change requires a data server login that may run ACL SETUSER and CONFIG SET")

// ErrNoMaster is returned if no master can check a change.
var ErrNoMaster = errors.New("the master is not reachable")

// Prepare checks a change against the operator's permissions and every reachable server, and returns the
// state to propose. It changes nothing.
func (r *Reconciler) Prepare(ctx context.Context, group string, change desired.Change) (*desired.State, error) {
	sets := r.group(ctx, group)
	i := slices.IndexFunc(sets, func(set Set) bool { return set.Servers[0].Reachable })
	if i < 0 { // a replica cannot stand in, because it may still have users that were deleted
		return nil, ErrNoMaster
	}
	sets[0], sets[i] = sets[i], sets[0]
	first := sets[0]
	// The sentinels act with their own permissions, so access to a sentinel alone must not be enough.
	err := r.withServer(ctx, first, first.Servers[0].Addr, []desired.Login{change.Admin}, func(s remote.Server) error { return s.CheckAdministrator(ctx) })
	switch {
	case errors.As(err, new(*resp.Error)):
		return nil, fmt.Errorf("%w; %s: %s", ErrNotAdministrator, first.Servers[0].Addr, client.Reason(err))
	case err != nil:
		return nil, fmt.Errorf("%w: %s", ErrNoMaster, client.Reason(err))
	}
	if change.Op == desired.Unset || change.Op == desired.Ignore || change.Op == desired.SetRoster { // these must work even if the sentinels are locked out
		return first.State.Next(change, desired.Deployment{})
	}
	servers, err := r.readAll(ctx, sets)
	if err != nil {
		return nil, err
	}
	next, err := first.State.Next(change, desired.Deployment{Servers: servers, Sentinel: first.Login, Allows: allows})
	if err != nil {
		return nil, err
	}
	changed := desired.Changed(first.State, next)
	return next, r.forEachServer(ctx, sets, func(i int, s remote.Server) error { return s.Validate(ctx, changed, &servers[i]) })
}

// MasterUsers returns the users of a group's master, or nil if it does not let the sentinels read them.
func (r *Reconciler) MasterUsers(ctx context.Context, sets []Set) (users map[string]desired.User, err error) {
	i := slices.IndexFunc(sets, func(set Set) bool { return set.Servers[0].Reachable })
	if i < 0 {
		return nil, ErrNoMaster
	}
	if r.Report(sets[i].Name).Unread != "" { // each denial would add to the server's ACL log
		return nil, nil
	}
	err = r.withServer(ctx, sets[i], sets[i].Servers[0].Addr, sets[i].logins(), func(s remote.Server) error {
		server, err := s.Read(ctx)
		if err == nil {
			users = server.Users
		}
		return err
	})
	return users, err
}

// readAll reads the reachable servers of sets, in order.
func (r *Reconciler) readAll(ctx context.Context, sets []Set) ([]desired.Server, error) {
	servers := make([]desired.Server, len(reachable(sets)))
	return servers, r.forEachServer(ctx, sets, func(i int, s remote.Server) error {
		server, err := s.Read(ctx)
		if err != nil {
			return err
		}
		if servers[i] = *server; server.Refusal != "" {
			return fmt.Errorf("%s does not let the sentinels read its settings and users (%s); their ACL user needs %s", s.Addr, server.Refusal, desired.SentinelPermissions)
		}
		return nil
	})
}

// member is a server together with its replica set.
type member struct {
	set  Set
	addr string
}

func reachable(sets []Set) (members []member) {
	for _, set := range sets {
		for _, server := range set.Servers {
			if server.Reachable {
				members = append(members, member{set, server.Addr})
			}
		}
	}
	return members
}

// maxConnections limits the connections that one change opens concurrently.
const maxConnections = 32

// forEachServer calls f concurrently for each reachable server and its index. It returns the error of
// the first server that has one.
func (r *Reconciler) forEachServer(ctx context.Context, sets []Set, f func(i int, s remote.Server) error) error {
	members := reachable(sets)
	errs, slots := make([]error, len(members)), make(chan struct{}, maxConnections)
	var wg sync.WaitGroup
	for i, m := range members {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			errs[i] = r.withServer(ctx, m.set, m.addr, m.set.logins(), func(s remote.Server) error { return f(i, s) })
			if errs[i] != nil && !strings.Contains(errs[i].Error(), m.addr) {
				errs[i] = fmt.Errorf("%s: %s", m.addr, client.Reason(errs[i]))
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// allows implements [desired.Deployment.Allows] with Vedette's ACL rules. It skips a rule that those
// reject: the servers validate it later.
func allows(u desired.User) func(command string) bool {
	user := acl.Preview(frontend.RoleServer.ACL(), slices.Concat(u.Channels, u.Commands, u.Other))
	return func(command string) bool {
		if command == "subscribe" || command == "publish" {
			return user.MayRun(command, frontend.HelloChannel)
		}
		return user.MayRun(command)
	}
}
