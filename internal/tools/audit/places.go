package audit

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Rules about addresses and ports that lead elsewhere, or nowhere.

const (
	serverPort   = "6379"
	sentinelPort = "26379"
)

// nobody reports whether an address is that of no machine.
func nobody(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsUnspecified()
}

// oneServerTwice finds a master that is watched under two names: two failovers would meet.
func oneServerTwice(f file) (findings []Finding) {
	first := map[string]conf.Directive{}
	for _, d := range f.sentinels("monitor") {
		if len(d.Args) != 4 {
			continue
		}
		host := strings.ToLower(d.Args[1])
		if loopback(host) {
			host = "localhost"
		}
		addr := net.JoinHostPort(host, d.Args[2])
		if before, ok := first[addr]; ok && before.Args[0] != d.Args[0] {
			findings = append(findings, at(d, Fault, fmt.Sprintf("line %d watches the same server as %s: when it dies, two failovers may make two replicas master", before.Pos.Line, before.Args[0]),
				"Keep one of the two names. A second set has a master of its own: sentinel monitor "+d.Args[0]+" ITS-ADDRESS "+d.Args[2]+" "+d.Args[3]))
			continue
		}
		first[addr] = d
	}
	return findings
}

func watchedPlaces(f file) (findings []Finding) {
	for _, d := range f.sentinels("monitor") {
		if len(d.Args) != 4 {
			continue
		}
		line := func(host, port string) string {
			return strings.Join([]string{"sentinel monitor", d.Args[0], host, port, d.Args[3]}, " ")
		}
		switch port := d.Args[2]; {
		case nobody(d.Args[1]):
			findings = append(findings, at(d, Fault, d.Args[1]+" is the address of no machine: clients would be sent there", line("ADDRESS-OF-THE-MASTER", port)))
		case port == sentinelPort || port == f.value(sentinelPort, "port") && loopback(d.Args[1]):
			findings = append(findings, at(d, Fault, "port "+port+" is that of sentinels: the master is a data server", line(d.Args[1], serverPort)))
		}
	}
	return findings
}

// usualSentinels is how many sentinels most sets have.
const usualSentinels = 3

// highQuorum is for a file that does not name the other sentinels yet.
func highQuorum(f file) (findings []Finding) {
	for _, d := range f.sentinels("monitor") {
		if len(d.Args) != 4 || len(f.sentinels("known-sentinel")) > 0 {
			continue
		}
		if quorum, _ := strconv.Atoi(d.Args[3]); quorum > usualSentinels {
			findings = append(findings, at(d, Warning, fmt.Sprintf("%d sentinels must agree that the master is down: with fewer there is never a failover", quorum),
				monitorLine(d, usualSentinels/2+1)+", for three sentinels; 3 for five"))
		}
	}
	return findings
}

// announced finds addresses that others are told and cannot use.
func announced(f file) (findings []Finding) {
	remote := false
	for _, d := range f.sentinels("monitor") {
		remote = remote || len(d.Args) == 4 && !loopback(d.Args[1])
	}
	for _, d := range f.sentinels("announce-ip") {
		if remote && len(d.Args) == 1 && (loopback(d.Args[0]) || nobody(d.Args[0])) {
			findings = append(findings, at(d, Fault, "the other sentinels are told to find this one at "+d.Args[0]+", which is themselves",
				"sentinel announce-ip ADDRESS-OF-THIS-MACHINE"))
		}
		if len(d.Args) != 1 {
			continue
		}
		if _, err := netip.ParseAddr(d.Args[0]); err != nil && len(f.sentinels("resolve-hostnames")) == 0 {
			findings = append(findings, at(d, Warning, "the other sentinels are told a name, and resolve none without sentinel resolve-hostnames yes",
				"sentinel resolve-hostnames yes in the files of all, or sentinel announce-ip ADDRESS-OF-THIS-MACHINE"))
		}
	}
	return findings
}

// followsWhom is about the place of a replica.
func followsWhom(f file) (findings []Finding) {
	if d, ok := f.last("replica-announce-ip", "slave-announce-ip"); ok && len(d.Args) == 1 && d.Args[0] != "" {
		if !f.reachable() && !loopback(d.Args[0]) {
			bind, _ := f.last("bind")
			findings = append(findings, at(bind, Fault, "others are told "+d.Args[0]+", but this server listens only to its own machine: no sentinel can promote it", "bind "+d.Args[0]+" 127.0.0.1"))
			return findings
		}
	}
	d, ok := f.last("replicaof", "slaveof")
	if !ok || len(d.Args) != 2 || strings.EqualFold(d.Args[0], "no") {
		return findings
	}
	port := f.value(serverPort, "port")
	switch {
	case d.Args[1] == port && (loopback(d.Args[0]) || f.isAt(d.Args[0])):
		findings = append(findings, at(d, Fault, "this server is told to copy from itself", d.Name+" ADDRESS-OF-THE-MASTER "+d.Args[1]))
	case nobody(d.Args[0]):
		findings = append(findings, at(d, Fault, d.Args[0]+" is the address of no machine", d.Name+" ADDRESS-OF-THE-MASTER "+d.Args[1]))
	case d.Args[1] == sentinelPort:
		findings = append(findings, at(d, Fault, "port "+sentinelPort+" is that of sentinels, which have no data to copy", d.Name+" "+d.Args[0]+" "+serverPort))
	case !loopback(d.Args[0]) && !f.reachable():
		bind, _ := f.last("bind")
		findings = append(findings, at(bind, Fault, "this replica listens only to its own machine: the sentinels take it for dead and never promote it, and clients cannot read from it",
			"bind ADDRESS-OF-THIS-MACHINE 127.0.0.1"))
	}
	return findings
}

// isAt reports whether the file says that its server is at an address.
func (f file) isAt(host string) bool {
	bind, _ := f.last("bind")
	announced, _ := f.last("replica-announce-ip", "slave-announce-ip")
	return !nobody(host) && slices.Contains(slices.Concat(bind.Args, announced.Args), host)
}

func listensNowhere(f file) []Finding {
	d, ok := f.last("port")
	if !ok || f.value("", "port") != "0" || f.value("0", "tls-port") != "0" || f.value("", "unixsocket") != "" {
		return nil
	}
	return []Finding{at(d, Fault, "port 0 and no tls-port: nobody can connect", "port "+serverPort+", or tls-port "+serverPort+" with certificates")}
}

func writableReplica(f file) []Finding {
	d, ok := f.last("replica-read-only", "slave-read-only")
	if !ok || f.yes("yes", "replica-read-only", "slave-read-only") {
		return nil
	}
	return []Finding{at(d, Warning, "clients that write to a replica by mistake get no error, and the writes are lost", d.Name+" yes")}
}
