package audit

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Rules about nodes of a Redis Cluster.

// inCluster reports whether a file is that of a node.
func (f file) inCluster() bool { return f.yes("no", "cluster-enabled") }

// nodeTimeouts: below the first a node is dead all the time, below the second whenever the machine
// is busy. In milliseconds.
const (
	hopelessTimeout = 100
	hastyTimeout    = 1000
)

// clusterNode judges what a node has in its file.
func clusterNode(f file) (findings []Finding) {
	if !f.inCluster() {
		return nil // see [server.Config.Dormant]
	}
	if d, ok := f.last("replicaof", "slaveof"); ok && len(d.Args) == 2 && !strings.EqualFold(d.Args[0], "no") {
		findings = append(findings, at(d, Fault, "a node of a cluster does not start with "+d.Name+": the cluster says whom it follows",
			"Remove the line. Later: redis-cli -h ADDRESS-OF-THIS-NODE CLUSTER REPLICATE ID-OF-THE-MASTER"))
	}
	if d, ok := f.last("databases"); ok && f.value("1", "databases") != "1" {
		findings = append(findings, at(d, Hint, "a cluster has one database: SELECT of another one is an error", "databases 1"))
	}
	if d, ok := f.last("cluster-node-timeout"); ok {
		switch ms, err := strconv.Atoi(f.value("", "cluster-node-timeout")); {
		case err != nil:
		case ms < hopelessTimeout:
			findings = append(findings, at(d, Fault, fmt.Sprintf("%d milliseconds: every node counts as dead all the time", ms),
				fmt.Sprintf("cluster-node-timeout %d, if seconds were meant", max(1, ms)*1000)))
		case ms < hastyTimeout:
			findings = append(findings, at(d, Warning, fmt.Sprintf("a master that is busy for %d milliseconds is replaced", ms), "cluster-node-timeout 5000"))
		}
	}
	return append(findings, announcedNode(f)...)
}

// announcedNode is about the address that other nodes and clients are told.
func announcedNode(f file) (findings []Finding) {
	ip, given := f.last("cluster-announce-ip")
	name := f.value("", "cluster-announce-hostname")
	addr := f.value("", "cluster-announce-ip")
	port, ported := f.last("cluster-announce-port", "cluster-announce-bus-port", "cluster-announce-tls-port")
	switch {
	case addr == "" && ported:
		findings = append(findings, at(port, Warning, "there is a port for others and no address: they are told the one that the other nodes see, which is often that of the container",
			"cluster-announce-ip ADDRESS-OF-THE-MACHINE"))
	case addr == "" && name == "" && inContainer():
		findings = append(findings, about(f, ip, Warning, "in a container, clients are told the container's address: those outside its network do not reach it",
			"cluster-announce-ip ADDRESS-OF-THE-MACHINE, with cluster-announce-port and cluster-announce-bus-port if other ports are published."))
	case !given || addr == "":
	case !isAddress(addr):
		findings = append(findings, at(ip, Fault, addr+" is no IP address: other nodes cannot use it", "cluster-announce-hostname "+addr+" and cluster-preferred-endpoint-type hostname"))
	case nobody(addr) || loopback(addr) && f.reachable():
		findings = append(findings, at(ip, Fault, "other nodes and clients are told to find this one at "+addr+", which is themselves", "cluster-announce-ip ADDRESS-OF-THIS-MACHINE"))
	}
	if d, ok := f.last("cluster-announce-hostname"); ok && name != "" && f.value("ip", "cluster-preferred-endpoint-type") == "ip" {
		findings = append(findings, at(d, Hint, "clients are still told the IP address", "cluster-preferred-endpoint-type hostname"))
	}
	if d, ok := f.last("cluster-preferred-endpoint-type"); ok && name == "" && f.value("", "cluster-preferred-endpoint-type") == "hostname" {
		findings = append(findings, at(d, Fault, "clients are told a host name, and this node has none: they get a question mark", "cluster-announce-hostname NAME"))
	}
	return findings
}

func isAddress(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil
}

// containerMarks are files that Docker and Podman put into containers.
func containerMarks() []string { return []string{"/.dockerenv", "/run/.containerenv"} }

func inContainer() bool {
	for _, name := range containerMarks() {
		if _, err := os.Stat(name); err == nil {
			return true
		}
	}
	return false
}

// NodesFile is where a node keeps what it knows of its cluster, "" if the file is not that of a node.
func NodesFile(ds []conf.Directive) string {
	f := file(ds)
	name := f.value("nodes.conf", "cluster-config-file")
	switch {
	case !f.inCluster():
		return ""
	case filepath.IsAbs(name):
		return name
	}
	return filepath.Join(f.value(".", "dir"), name)
}

// sharedNodes finds files of nodes that cannot live together, or with sentinels.
func sharedNodes(sentinels, servers []file) (findings []Finding) {
	owner, place := map[string]conf.Directive{}, map[string]conf.Directive{}
	for _, f := range servers {
		if !f.inCluster() {
			continue
		}
		on, _ := f.last("cluster-enabled")
		name := NodesFile(f)
		if before, ok := owner[name]; ok {
			findings = append(findings, at(on, Fault, fmt.Sprintf("this node and that of %s keep %s: the second one does not start", before.Pos.File, name), "cluster-config-file, or dir, of its own for each node."))
		}
		owner[name] = on
		if d, ok := f.last("cluster-announce-ip"); ok && len(d.Args) == 1 && d.Args[0] != "" {
			at1 := d.Args[0] + ":" + f.value(f.value(serverPort, "port"), "cluster-announce-port")
			if before, ok := place[at1]; ok {
				findings = append(findings, at(d, Fault, fmt.Sprintf("the node of %s says that it is at %s, too", before.Pos.File, at1), "An address, or a cluster-announce-port, of its own for each node."))
			}
			place[at1] = d
		}
		for _, s := range sentinels {
			for _, d := range s.sentinels("monitor") {
				if len(d.Args) == 4 && d.Args[2] == f.value(serverPort, "port") {
					findings = append(findings, at(d, Warning, "this is a node of a cluster ("+on.Pos.File+"), which replaces its masters itself: sentinels disturb that", "Remove the line; or cluster-enabled no there."))
				}
			}
		}
	}
	return findings
}
