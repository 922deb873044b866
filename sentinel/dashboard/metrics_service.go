package dashboard

import (
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// describeService defines the metrics of the client-side measurements.
func (m *metrics) describeService() {
	const p = "vedette_sentinel_"
	m.port = web.PortInfo()
	m.health = web.Gauge(p+"master_healthy", "1 if this sentinel finds the replica set HEALTHY.", "master")
	m.latency = web.Gauge(p+"server_ping_seconds", "Duration of the last PING on the established link.", "master", "server")
	m.connectTime = web.Gauge(p+"server_connect_seconds",
		"Time to resolve, connect, authenticate and get a reply in the last successful connection check.", "master", "server")
}

func (m *metrics) service(s *web.Samples, x *overview.Master) {
	s.Flag(m.health, x.Health == diagnosis.Healthy, x.Name)
	put := func(addr string, n *overview.Node) {
		if n.Up && n.Latency > 0 {
			s.Put(m.latency, n.Latency.Seconds(), x.Name, addr)
		}
		if n.Up && n.ConnectTime > 0 {
			s.Put(m.connectTime, n.ConnectTime.Seconds(), x.Name, addr)
		}
	}
	put(x.Addr, &x.Node)
	for i := range x.Replicas {
		if r := &x.Replicas[i]; r.Addr != x.Addr {
			put(r.Addr, &r.Node)
		}
	}
}
