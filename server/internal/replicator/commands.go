package replicator

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
)

// ReplicaOf runs REPLICAOF host port | NO ONE | GUARD replid|HOLD|OFF. client describes the sender for the log.
func (d *Driver) ReplicaOf(ctx *command.Ctx, fromReplica bool, client string) error {
	if d.Node.Loads() {
		return resp.ErrLoading
	}
	status, err := d.Node.Replicaof(ctx.Args[1:], fromReplica, client, d.loop.Now())
	if err != nil {
		return err
	}
	d.updateReplicaOfConfig()
	d.Gate.UpdateMarker()
	d.Apply()
	ctx.Out.Status(status)
	return nil
}

// Role runs ROLE.
func (d *Driver) Role(ctx *command.Ctx) error {
	d.Node.WriteRole(ctx.Out)
	return nil
}

// NoLoss runs NOLOSS: see [replication.Node.NoLoss].
func (d *Driver) NoLoss(ctx *command.Ctx) error {
	switch {
	case d.Node.Loads():
		return resp.ErrLoading
	case resp.Is(ctx.Args[1], "OFF"):
	case d.Cluster != nil && d.Cluster.Outside(): // the command was in flight when this node left
		return resp.Errorf("ERR NOLOSS this node is not in a cluster")
	case d.Cluster != nil && d.Cluster.Released():
		return resp.Errorf("ERR NOLOSS sentinels no longer supervise this node")
	default:
		if err := d.NoLossMode.WriteMarker(); err != nil {
			d.log.Warn().Err(err).Msg("Cannot enable no-loss mode: failed to write the marker file")
			return resp.Errorf("ERR NOLOSS cannot write the marker file: %s", err)
		}
	}
	err := d.Node.NoLoss(ctx.Args[1:], d.loop.Now())
	d.updateReplicaOfConfig()
	if d.Apply(); err != nil {
		return err
	}
	ctx.Out.Status("OK")
	return nil
}

// Handshake runs the REPLCONF commands with which a Vedette replica at addr inspects this server before PSYNC.
// It reports whether the command was one of them.
func (d *Driver) Handshake(ctx *command.Ctx, peer *replication.Peer, addr func() string, isLoading bool) (handled bool, err error) {
	switch args := ctx.Args[1:]; {
	// "noloss term copy next": the highest no-loss term that the replica has seen, and its copy IDs now and after
	// a full sync. The reply is this server's term.
	case len(args) > 0 && resp.Is(args[0], "noloss"):
		d.Node.Introduced(peer, addr(), d.loop.Now())
		term, err := d.Node.Meet(peer, args[1:])
		if d.Apply(); err != nil {
			return true, err
		}
		ctx.Out.Status(fmt.Sprint(term))
	case len(args) == 2 && resp.Is(args[0], "lineage") && !isLoading:
		d.Node.Introduced(peer, addr(), d.loop.Now())
		ctx.Out.Status(d.Node.Stream().DescribeTo(string(args[1]), d.Node.IsMaster()))
	case len(args) == 2 && resp.Is(args[0], "stored") && !isLoading:
		text, _ := d.Node.DescribeStored() // an empty reply permits nothing
		ctx.Out.Status(text)
	case len(args) == 2 && resp.Is(args[0], "cluster-node") && d.Cluster != nil:
		if isLoading { // the reply would be misleading: the startup gate closes only after loading
			return true, resp.ErrLoading
		}
		ctx.Out.Status(d.Node.DescribeNode(d.Cluster.Myself().ID, ctx.Space.DB(0).Len()))
	default:
		return false, nil
	}
	return true, nil
}
