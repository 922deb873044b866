package config

// busDirectives returns the directives for the cluster bus, failover and replica migration.
func (c *Config) busDirectives() []directive {
	secret := c.password("cluster-secret", &c.ClusterSecret, nil)
	secret[0].flags |= hidden
	return append(secret, []directive{
		{name: "cluster-replica-no-failover", alias: "cluster-slave-no-failover", v: boolean(&c.ClusterNoFailover, false)},
		{name: "cluster-replica-validity-factor", alias: "cluster-slave-validity-factor", v: number(&c.ClusterValidityFactor, 10, 0, maxInt)},
		{name: "cluster-allow-replica-migration", v: boolean(&c.ClusterReplicaMigration, true)},
		{name: "cluster-migration-barrier", v: number(&c.ClusterMigrationBarrier, 1, 0, maxInt)},
		{name: "cluster-ping-interval", v: number(&c.ClusterPingInterval, 0, 0, maxLong), flags: hidden},
		{name: "cluster-link-sendbuf-limit", v: bytes(&c.ClusterLinkSendbufLimit, 0, 0, maxULong)},
	}...)
}
