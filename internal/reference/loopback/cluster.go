package loopback

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/exits"
	"github.com/vedette-ha/vedette/internal/platform/child"
)

// ClusterConfig describes the Redis Cluster to start.
type ClusterConfig struct {
	Dir       string // parent of the per-node directories
	Ports     *child.Ports
	Nodes     []string      // binary of each node: masters first, then replicas round-robin
	Masters   int           // number of masters
	Timeout   time.Duration // cluster-node-timeout
	ExtraArgs []string      // passed to every node
	// ProgramArgs holds the arguments for the nodes of one binary. They precede ExtraArgs.
	ProgramArgs map[string][]string
}

// Cluster is a Redis Cluster of local child processes.
type Cluster struct {
	config ClusterConfig
	Nodes  []*child.Process
}

// StartCluster starts a cluster and waits until all nodes report it healthy and the replicas are
// synced. The caller must close it.
func StartCluster(ctx context.Context, c ClusterConfig) (*Cluster, error) {
	for try := 1; ; try++ {
		cl := &Cluster{config: c}
		err := cl.start(ctx)
		if err == nil {
			return cl, nil
		}
		cl.Close()
		if try == startTries || !isPortTaken(err) {
			return nil, err
		}
	}
}

func (c *Cluster) start(ctx context.Context) error {
	for i := range c.config.Nodes {
		if err := c.add(i); err != nil {
			return err
		}
	}
	for _, p := range c.Nodes {
		if err := p.Ready(ctx, waitTimeout); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	return shards.Create(ctx, c.plan())
}

func (c *Cluster) add(i int) error {
	port, err := c.config.Ports.Free()
	if err != nil {
		return err
	}
	bus, err := c.config.Ports.Free()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(c.config.Dir, fmt.Sprintf("node-%d-", i+1))
	if err != nil {
		return err
	}
	args := append(DataArgs(port, dir, 0), "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(bus),
		"--cluster-node-timeout", strconv.FormatInt(c.config.Timeout.Milliseconds(), 10))
	args = append(args, c.config.ProgramArgs[c.config.Nodes[i]]...)
	p := &child.Process{Program: c.config.Nodes[i], Args: append(args, c.config.ExtraArgs...), Port: port, Dir: dir,
		Env: []string{exits.DirVariable + "=" + dir}}
	if err := p.Start(); err != nil {
		return err
	}
	c.Nodes = append(c.Nodes, p)
	return nil
}

// DataArgs returns the arguments for a data server without persistence, so that after a crash all its
// data comes from the new master. master is the port to replicate from, or 0.
func DataArgs(port int, dir string, master int) []string {
	args := []string{"--port", strconv.Itoa(port), "--bind", child.Host, "--dir", dir,
		"--save", "", "--appendonly", "no", "--repl-diskless-sync-delay", "0"}
	if master != 0 {
		args = append(args, "--replicaof", child.Host, strconv.Itoa(master))
	}
	return args
}

// plan returns the nodes and their roles, for [shards.Create].
func (c *Cluster) plan() shards.Plan {
	p := shards.Plan{Replicas: len(c.config.Nodes)/c.config.Masters - 1, Options: client.Options{Name: "vedette-loopback"}}
	for _, n := range c.Nodes {
		p.Nodes = append(p.Nodes, n.Addr())
	}
	return p
}

// Slots returns the slot range initially assigned to a master.
func (c *Cluster) Slots(master int) (first, last int) {
	p := c.plan()
	return p.Slots(master)
}

// ID returns the cluster node ID of node i.
func (c *Cluster) ID(ctx context.Context, i int) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	conn, err := client.Dial(ctx, "tcp", c.Nodes[i].Addr(), c.plan().Options)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "CLUSTER", "MYID")
	return v.Text(), err
}

// Close kills all processes and waits for them to exit.
func (c *Cluster) Close() {
	for _, p := range c.Nodes {
		p.Kill()
	}
}
