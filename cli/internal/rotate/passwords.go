package rotate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/manage"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference"
)

// This file changes the passwords of the running processes. The data servers' users change through the Raft
// log, which a failover does not affect. The sentinels' users are not replicated, so each is told.

// rotated returns those of users whose password the rotation replaces.
func (r *Rotator) rotated(users []reference.User) []reference.User {
	return slices.DeleteFunc(users, func(u reference.User) bool { return !slices.Contains(r.Kind.Secrets(), u.Password) })
}

// serverUsers returns the data servers' users to rotate. The sentinels rotate one user at a time, so the one
// at which an earlier run was interrupted comes first.
func (r *Rotator) serverUsers(ctx context.Context, g *manage.Group) (users []reference.User, s desired.Summary, err error) {
	if users = r.rotated(reference.ServerUsers()); len(users) == 0 {
		return nil, s, nil
	}
	if s, err = g.Summary(ctx); err != nil {
		return nil, s, err
	}
	users = slices.DeleteFunc(users, func(u reference.User) bool { return slices.Contains(s.Deleted, u.Name) })
	switch i := slices.IndexFunc(users, func(u reference.User) bool { return u.Name == s.Rotating }); {
	case i >= 0 && r.dir.Spec.Rotation != nil:
		users[0], users[i] = users[i], users[0]
	case s.Rotating != "":
		return nil, s, fmt.Errorf("vedette rotate-password is changing the password of %q; finish that first", s.Rotating)
	}
	return users, s, nil
}

// unmanagedItems returns what the sentinels will manage only because of the rotation. It is released
// afterward, since vedette init --update leaves managed users alone.
func (r *Rotator) unmanagedItems(ctx context.Context, g *manage.Group) (items []desired.Item, err error) {
	users, s, err := r.serverUsers(ctx, g)
	for _, u := range users {
		if !slices.Contains(s.Users, u.Name) {
			items = append(items, desired.Item{Kind: desired.KindUser, Name: u.Name})
		}
		for _, name := range []string{"masteruser", "masterauth"} {
			if _, managed := s.Settings[name]; !managed && u.Password == reference.ServerReplication {
				items = append(items, desired.Item{Kind: desired.KindSetting, Name: name})
			}
		}
	}
	for _, item := range items {
		if slices.Contains(s.Ignored, item) {
			return nil, fmt.Errorf("the servers may differ in %q, but a rotation makes them equal; end that with vedette user unset or vedette config unset", item.Name)
		}
	}
	return items, err
}

// requireSaved returns an error unless every data server has applied and saved a change.
func requireSaved(_ string, progress []desired.Progress) error {
	for _, p := range progress {
		if p.Unreachable {
			return fmt.Errorf("the sentinels cannot reach the data server %s", p.Addr)
		} else if reason := cmp.Or(p.Error, p.Unsaved); reason != "" {
			return fmt.Errorf("the data server %s has not saved the change: %s", p.Addr, reason)
		}
	}
	return nil
}

// addPasswords makes every process accept the new passwords too.
func (r *Rotator) addPasswords(ctx context.Context, secrets reference.Secrets) error {
	for _, g := range r.groups {
		if err := r.addServerPasswords(ctx, g, secrets); err != nil {
			return err
		}
	}
	return r.setSentinelPasswords(ctx, secrets)
}

func (r *Rotator) addServerPasswords(ctx context.Context, g *manage.Group, secrets reference.Secrets) error {
	users, _, err := r.serverUsers(ctx, g)
	if err != nil {
		return err
	}
	var revision uint64
	for _, u := range users {
		if revision, err = g.Commit(ctx, desired.Change{Op: desired.SetUser, User: u.Name, Rules: []string{"#" + desired.Hash(secrets[u.Password])}}); err != nil {
			return fmt.Errorf("add the new password of %s: %w", u.Name, err)
		}
	}
	progress, err := g.Await(ctx, revision)
	return cmp.Or(err, requireSaved("", progress))
}

// setSentinelPasswords applies rules to the sentinels' users, and then adds their new passwords.
func (r *Rotator) setSentinelPasswords(ctx context.Context, secrets reference.Secrets, rules ...any) error {
	var commands [][]any
	for _, u := range r.rotated(reference.SentinelUsers()) {
		commands = append(commands, slices.Concat([]any{"ACL", "SETUSER", u.Name}, rules, []any{"#" + desired.Hash(secrets[u.Password])}))
	}
	return r.tellSentinels(ctx, append(commands, []any{"SENTINEL", "FLUSHCONFIG"})...)
}

func (r *Rotator) tellSentinels(ctx context.Context, commands ...[]any) error {
	for _, addr := range r.sentinels() {
		for _, command := range commands {
			if _, err := r.askSentinel(ctx, addr, command...); err != nil {
				return err
			}
		}
	}
	return nil
}

// switchSentinels gives the sentinels the secrets with which they authenticate to each other. They accept the
// previous cluster secret until all members have the new one.
func (r *Rotator) switchSentinels(ctx context.Context, secrets reference.Secrets) error {
	if secrets[reference.ClusterSecret] == "" {
		return nil
	}
	for _, g := range r.groups {
		if set, _ := r.dir.Spec.Set(g.Name); set.Shards > 0 {
			if err := switchBus(ctx, g, secrets.BusSecret()); err != nil {
				return fmt.Errorf("change the cluster-secret of %s: %w", g.Name, err)
			}
		}
	}
	return r.tellSentinels(ctx, []any{"SENTINEL", "CONFIG", "SET", "sentinel-pass", secrets[reference.SentinelPeer], "cluster-secret", secrets[reference.ClusterSecret]})
}

// switchBus changes the secret of a cluster bus, which accepts only one. It goes through the Raft log, so that no
// interruption leaves the nodes with different ones.
func switchBus(ctx context.Context, g *manage.Group, secret string) error {
	const name = "cluster-secret"
	revision, err := g.Commit(ctx, desired.Change{Op: desired.SetSettings, Settings: map[string]string{name: secret}})
	if err != nil {
		return err
	}
	progress, err := g.Await(ctx, revision)
	if err = cmp.Or(err, requireSaved("", progress)); err == nil {
		_, err = g.Commit(ctx, desired.Change{Op: desired.Unset, Items: []desired.Item{{Kind: desired.KindSetting, Name: name}}})
	}
	return err
}

// secretTimeout is far above the few hello periods after which sentinels drop a previous cluster secret.
const secretTimeout = time.Minute

// revokePasswords leaves each rotated user only its new password.
func (r *Rotator) revokePasswords(ctx context.Context, secrets reference.Secrets) error {
	if secrets[reference.ClusterSecret] != "" {
		err := service.Await(ctx, "the sentinels to drop the old cluster secret", secretTimeout, r.Progress, func() (bool, error) {
			for _, addr := range r.sentinels() {
				v, err := r.askSentinel(ctx, addr, "SENTINEL", "RAFT-STATUS")
				if state, _ := v.Lookup("cluster-secret"); err != nil || state.Text() != "required" {
					return err != nil, cmp.Or(err, fmt.Errorf("the sentinel %s still accepts it", addr))
				}
			}
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	for _, g := range r.groups {
		if err := r.revokeServerPasswords(ctx, g, secrets); err != nil {
			return err
		}
	}
	return r.setSentinelPasswords(ctx, secrets, "resetpass")
}

func (r *Rotator) revokeServerPasswords(ctx context.Context, g *manage.Group, secrets reference.Secrets) error {
	users, _, err := r.serverUsers(ctx, g)
	if err != nil {
		return err
	}
	for _, u := range users {
		// Overlap moves masterauth and auth-pass to the new password, and verifies that.
		rotation := &manage.Rotation{Group: g, User: u.Name, Password: secrets[u.Password], Report: requireSaved}
		if err = rotation.Overlap(ctx); err == nil && u.Password == reference.ServerSentinel {
			err = r.tellSentinels(ctx, []any{"SENTINEL", "FLUSHCONFIG"})
		}
		if err == nil {
			err = rotation.Revoke(ctx)
		}
		if err != nil {
			return fmt.Errorf("revoke the old password of %s: %w", u.Name, err)
		}
	}
	items := r.dir.Spec.Rotation.UnmanagedIn[g.Name]
	if g.Name == r.dir.Spec.Master {
		items = r.dir.Spec.Rotation.Unmanaged
	}
	if len(items) > 0 {
		_, err = g.Commit(ctx, desired.Change{Op: desired.Unset, Items: items})
	}
	return err
}
