package sentinel

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/topology"
)

// maxExcessUsers limits the users that one sentinel reports.
const maxExcessUsers = 8

// excessPermissions lists the users that are meant for limited access, but can act as a sentinel.
func (s *Sentinel) excessPermissions() []topology.ExcessPermissions {
	peer, _ := s.peerAuth()
	return reviewUsers(s.users, cmp.Or(peer, acl.DefaultUser))
}

// reviewUsers implements excessPermissions. peer is the user with which sentinels log in to each other.
func reviewUsers(users *acl.Users, peer string) (found []topology.ExcessPermissions) {
	for _, name := range users.Names() {
		u := users.Get(name)
		if u == nil || !u.Enabled() || name == peer || isAdministrator(u) {
			continue
		}
		commands := slices.DeleteFunc([]string{"sentinel|raft", "sentinel|is-master-down-by-addr"}, func(c string) bool { return !u.MayRun(c) })
		if u.MayRun("publish", frontend.HelloChannel) {
			commands = append(commands, "publish")
		}
		if len(commands) > 0 && len(found) < maxExcessUsers {
			found = append(found, topology.ExcessPermissions{User: name, Commands: commands})
		}
	}
	return found
}

// isAdministrator reports whether u was given control of the sentinel explicitly.
func isAdministrator(u *acl.User) bool {
	return u.MayRun("acl|setuser") || u.MayRun("sentinel|set") && u.MayRun("sentinel|failover")
}
