package config

import (
	"strings"
	"unicode"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// ClusterEndpointType selects the kind of node address that is advertised to clients.
type ClusterEndpointType int

// The values of cluster-preferred-endpoint-type.
const (
	EndpointIP       ClusterEndpointType = iota
	EndpointHostname                     // "?" if the node has no hostname
	EndpointUnknown                      // clients reuse the address they connected to
)

func (c *Config) clusterDirectives() []directive {
	return []directive{
		{name: "cluster-enabled", v: boolean(&c.ClusterEnabled, false), flags: immutable},
		{name: "cluster-databases", v: oneDatabase{}, flags: immutable, noop: "a cluster has one database"},
		{name: "cluster-config-file", v: text(&c.ClusterConfigFile, "nodes.conf"), flags: immutable},
		{name: "cluster-port", v: number(&c.ClusterPort, 0, 0, maxPort), flags: immutable},
		{name: "cluster-node-timeout", v: number(&c.ClusterNodeTimeout, 15000, 0, maxLong)},
		{name: "cluster-require-full-coverage", v: boolean(&c.ClusterFullCoverage, true)},
		{name: "cluster-fanout", v: boolean(&c.ClusterFanout, true)},
		{name: "cluster-allow-reads-when-down", v: boolean(&c.ClusterReadsWhenDown, false)},
		{name: "cluster-allow-pubsubshard-when-down", v: boolean(&c.ClusterShardPubsubDown, true)},
		{name: "cluster-announce-ip", v: announcedHost(&c.ClusterAnnounceIP)},
		{name: "cluster-announce-hostname", v: hostName(&c.ClusterAnnounceHostname)},
		{name: "cluster-announce-human-nodename", v: nodeName(&c.ClusterAnnounceNodeName)},
		{name: "cluster-announce-port", v: number(&c.ClusterAnnouncePort, 0, 0, maxPort)},
		{name: "cluster-announce-tls-port", v: number(&c.ClusterAnnounceTLSPort, 0, 0, maxPort)},
		{name: "cluster-announce-bus-port", v: number(&c.ClusterAnnounceBusPort, 0, 0, maxPort)},
		{name: "cluster-preferred-endpoint-type", v: enum(&c.ClusterEndpointType, EndpointIP,
			enumName[ClusterEndpointType]{"ip", EndpointIP},
			enumName[ClusterEndpointType]{"hostname", EndpointHostname},
			enumName[ClusterEndpointType]{"unknown-endpoint", EndpointUnknown})},
	}
}

// rejectReplicaOfInCluster returns an error for a replicaof line in cluster mode, where the cluster
// assigns masters.
func (c *Config) rejectReplicaOfInCluster(lines []conf.Directive) error {
	for _, d := range lines {
		if entry := c.byName[d.Name]; c.ClusterEnabled && !c.ReplicaOf.IsZero() && entry != nil && entry.name == "replicaof" {
			return d.Errorf("replicaof directive not allowed in cluster mode")
		}
	}
	return nil
}

// announcedHost returns a value for an announced address. It rejects control characters because other
// nodes embed the address in line-based replies and files.
func announcedHost(p *string) value {
	return textValue{p: p, opt: true, valid: func(s string) error {
		if strings.ContainsFunc(s, unicode.IsControl) {
			return valueError("Addresses must not contain control characters")
		}
		return nil
	}}
}

// oneDatabase is the value of Valkey's cluster-databases, which can only be 1.
type oneDatabase struct{}

func (oneDatabase) set(args []string) error {
	if len(args) != 1 || args[0] != "1" {
		return valueError("must be 1: a Vedette cluster has only database 0, so keys in other databases would be lost. Move them there first")
	}
	return nil
}

func (oneDatabase) String() string   { return "1" }
func (oneDatabase) snapshot() func() { return func() {} }
func (oneDatabase) lines() []string  { return []string{"1"} }
