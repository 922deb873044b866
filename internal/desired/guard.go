package desired

import (
	"fmt"
	"slices"
	"strings"
)

// A change reaches every server within a second, and the sentinels restore it if an operator undoes it
// by hand. It must therefore never take away the access that is needed to correct it.

// The commands that each party needs. A change is refused only for a permission that the party has now.
const (
	replicaCommands = "psync replconf ping"
	adminCommands   = "acl|setuser acl|deluser config|set"
	// SentinelCommands are all commands that sentinels send to data servers.
	SentinelCommands = "ping info role subscribe publish multi exec slaveof failover noloss script|kill function|kill " +
		"client|setname client|kill client|pause client|unpause client|unblock config|rewrite config|get acl|list acl|getuser acl|save " +
		"cluster|info cluster|nodes cluster|obey cluster|free cluster|lead cluster|follow proxy.tunnel " + adminCommands
)

// SentinelPermissions are the ACL rules that the sentinels need, beyond those for failovers, to manage
// settings and users. The first three suffice to detect drift.
const SentinelPermissions = "+config|get +acl|list +acl|getuser +config|set +acl|setuser +acl|deluser +acl|save"

// checkLockout returns an error if going from previous to next would lock out the sentinels, a replica
// or the administrator.
func checkLockout(previous, next *State, admin Login, d Deployment) error {
	var before, after []*Server
	var replicas [][2]Login // the distinct replication logins, before and after
	for i, server := range d.Servers {
		before, after = append(before, previous.appliedTo(server)), append(after, next.appliedTo(server))
		logins := [2]Login{before[i].replicationLogin(), after[i].replicationLogin()}
		if !slices.ContainsFunc(replicas, func(l [2]Login) bool { return l[0].Equal(logins[0]) && l[1].Equal(logins[1]) }) {
			replicas = append(replicas, logins)
		}
	}
	for i := range d.Servers {
		was, will := before[i], after[i]
		loses := func(party, commands string, old, login Login, had, has bool) error {
			if had && !has {
				return fmt.Errorf("%s could not log in to %s as %q any more; to change a password, use vedette rotate-password", party, was.Addr, login.Name())
			}
			allowed, allows := d.Allows(was.Users[old.Name()]), d.Allows(will.Users[login.Name()])
			for command := range strings.FieldsSeq(commands) {
				if had && allowed(command) && !allows(command) {
					return fmt.Errorf("%s, logged in as %q, would lose the permission +%s", party, login.Name(), command)
				}
			}
			return nil
		}
		if err := loses("the sentinels", SentinelCommands, d.Sentinel, d.Sentinel, was.accepts(d.Sentinel), will.accepts(d.Sentinel)); err != nil {
			return err
		}
		for _, l := range replicas {
			if err := loses("the replicas", replicaCommands, l[0], l[1], was.acceptsReplica(l[0]), will.acceptsReplica(l[1])); err != nil {
				return err
			}
		}
		// Administrators may change their own password.
		if err := loses("you", adminCommands, admin, admin, was.Users[admin.Name()].canLogIn(), will.Users[admin.Name()].canLogIn()); err != nil {
			return err
		}
	}
	return nil
}
