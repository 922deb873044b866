package sentinel

import (
	"context"
	"encoding/json"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/desired/remote"
	"github.com/vedette-ha/vedette/internal/resp"
)

// SENTINEL BACKUP-CONFIG name [SECRETS] replies with a [desired.Export]. A sentinel without a majority
// refuses, because its state may have a revoked password.
func sentinelBackupConfig(ctx context.Context, c *session, args [][]byte) error {
	name, secrets := string(args[2]), len(args) == 4 && resp.Is(args[3], "secrets")
	if len(args) > 3 && !secrets {
		return resp.NewError("ERR syntax error, expected SENTINEL BACKUP-CONFIG <name> [SECRETS]")
	}
	if !c.s.formedWithin(ctx, c.s.quorumWait(false)) {
		return resp.NewError("NOQUORUM No majority of sentinels can be reached")
	}
	sets, err := c.s.groupSets(ctx, name)
	if err != nil {
		return err
	}
	readCtx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	masterUsers, err := c.s.reconciler.MasterUsers(readCtx, sets)
	if err != nil {
		return resp.Errorf("TRYAGAIN %s", resp.Printable(client.Reason(err)))
	}
	ownUsers := map[string]desired.User{}
	for _, line := range c.s.users.List() {
		name, u := remote.ParseUser(line)
		ownUsers[name] = u
	}
	e := sets[0].State.Export(name, masterUsers, ownUsers, secrets)
	// The first shard stands for a Redis Cluster.
	_ = c.s.withMaster(ctx, sets[0].Name, func(_ *loop, m *failover.Master) {
		e.MasterOptions, e.Quorum, e.AuthUser = masterOptions(&m.Settings), m.Settings.Quorum, m.Settings.AuthUser
	})
	text, err := json.Marshal(e)
	if err == nil {
		c.w.Bulk(text)
	}
	return err
}
