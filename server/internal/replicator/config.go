package replicator

import (
	"cmp"
	"math"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/noloss"
)

// replicaClass is the row of client-output-buffer-limit for replicas.
const replicaClass = 1

// Config extracts the replication settings from the configuration.
func Config(c *config.Config) replication.Config {
	seconds := func(n int) time.Duration { return time.Duration(n) * time.Second }
	out := c.ClientOutputBufferLimits[replicaClass]
	ip, port := replicaAddress(c)
	gateTimeout := time.Duration(c.StartupGateTimeout) * time.Millisecond
	if c.StartupGate == config.GateNo {
		gateTimeout = 0
	}
	return replication.Config{
		GateTimeout:         gateTimeout,
		Durable:             noloss.VolatileSetting(c) == "",
		BacklogSize:         c.ReplBacklogSize,
		BacklogTTL:          time.Duration(min(c.ReplBacklogTTL, math.MaxInt64/int64(time.Second))) * time.Second,
		Timeout:             seconds(c.ReplTimeout),
		PingPeriod:          seconds(c.ReplPingPeriod),
		PingFirst:           c.ClusterEnabled,
		Diskless:            c.ReplDisklessSync,
		DisklessDelay:       seconds(c.ReplDisklessSyncDelay),
		DisklessMaxReplicas: c.ReplDisklessSyncMaxReplicas,
		Output: replication.OutputLimit{Hard: int64(out.Hard), Soft: int64(out.Soft),
			SoftFor: time.Duration(out.SoftSeconds) * time.Second},
		FlowControl:  c.ReplFlowControl,
		ValkeyFiles:  c.ValkeyFieldTTLs,
		MinReplicas:  c.MinReplicasToWrite,
		MaxLag:       seconds(c.MinReplicasMaxLag),
		MasterUser:   c.MasterUser,
		MasterAuth:   c.MasterAuth,
		MasterFormer: c.MasterAuthFormer,
		AnnounceIP:   ip,
		AnnouncePort: port,
		Zone:         info.ZoneIDOf(c.AvailabilityZone),
		Dir:          c.Dir,
		Priority:     c.ReplicaPriority,
		ReadOnly:     c.ReplicaReadOnly,
		Announced:    c.ReplicaAnnounced,
	}
}

// replicaAddress returns the address that this server announces to its master. With an empty ip, the
// master uses the connection's source address.
func replicaAddress(c *config.Config) (ip string, port int) {
	port, clusterPort := c.Port, c.ClusterAnnouncePort
	if port == 0 || c.TLS.Replication && c.TLSPort > 0 {
		port, clusterPort = c.TLSPort, c.ClusterAnnounceTLSPort
	}
	// Sentinels also learn a cluster node's address from the cluster, and would monitor both.
	if c.ReplicaAnnounceIP == "" && c.ClusterEnabled && c.ClusterAnnounceIP != "" {
		return c.ClusterAnnounceIP, cmp.Or(c.ReplicaAnnouncePort, clusterPort, port)
	}
	return c.ReplicaAnnounceIP, cmp.Or(c.ReplicaAnnouncePort, port)
}

// Log returns the log of package replication, which also calls it from connection goroutines.
func Log(log *zerolog.Logger) replication.Log {
	return func(level replication.Level, text string) {
		switch level {
		case replication.Warning:
			log.Warn().Msg(text)
		case replication.Notice:
			log.Info().Msg(text)
		default:
			log.Debug().Msg(text)
		}
	}
}
