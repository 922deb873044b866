// Package shards works with a Redis Cluster through its nodes, for the tools of an operator.
//
//	err := shards.Create(ctx, shards.Plan{Nodes: nodes, Replicas: 1})
//	c := shards.NewClient([]string{"10.0.0.1:7000"}, client.Options{})
//	v, err := c.Do(ctx, key, "SET", key, value)     // as the libraries of applications do
//	err = shards.Move(ctx, slots, from, to, others) // as redis-cli --cluster reshard does
//	repairs, err := admin.Fix(ctx, addr, false)     // or Add, Remove, Replace, Free: see [Admin]
//
// The nodes may be ours or Redis's.
package shards
