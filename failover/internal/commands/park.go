package commands

import (
	"math"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/info"
)

// Park returns the commands that stop a Redis server's writes and replication, and keep its data and offset.
func Park(rs *monitor.ReplicaSet, n *monitor.Server) [][]string {
	if failpoint.Enabled(failpoint.NoParking) {
		return [][]string{{rs.Settings().Command("PING")}}
	}
	return fencedRoleChange(rs, n, info.Addr{Host: info.ParkHost})
}

// fencedRoleChange is the role change in no-loss mode over Redis. It first closes all other connections, and with
// them the delayed commands of deposed leaders. It is no transaction, because a master at maxmemory refuses to queue
// any command. A replica's subscribers stay connected, because the proxies receive their markers that way.
func fencedRoleChange(rs *monitor.ReplicaSet, n *monitor.Server, addr info.Addr) [][]string {
	s := rs.Settings()
	kill := [][]string{{s.Command("CLIENT"), "KILL", "TYPE", "normal"}}
	change := []string{s.Command("SLAVEOF"), addr.Host, strconv.Itoa(addr.Port)}
	if addr.IsZero() { // a RESP3 subscriber can write too, and may remain from an earlier time as master
		kill = append(kill, []string{s.Command("CLIENT"), "KILL", "TYPE", "pubsub"})
		change = []string{s.Command("SLAVEOF"), "NO", "ONE"}
	}
	return slices.Concat(kill, AbortFailover(rs, n), [][]string{change})
}

// KillNothing returns a CLIENT KILL that matches no connection.
func KillNothing(rs *monitor.ReplicaSet) []string {
	return []string{rs.Settings().Command("CLIENT"), "KILL", "ID", strconv.FormatInt(math.MaxInt64, 10)}
}
