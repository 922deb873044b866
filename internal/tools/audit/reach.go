package audit

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Rules about limits that clients, replicas and sentinels run into, and files that are not there.

// listedAddresses finds addresses that are written as a list with commas.
func listedAddresses(f file) []Finding {
	d, ok := f.last("bind")
	if !ok || !strings.Contains(strings.Join(d.Args, " "), ",") {
		return nil
	}
	return []Finding{at(d, Fault, "spaces stand between addresses, not commas", "bind "+strings.Join(strings.FieldsFunc(strings.Join(d.Args, ","), func(r rune) bool { return r == ',' }), " "))}
}

// announcedServer finds a server that tells others an address which is theirs.
func announcedServer(f file) []Finding {
	d, ok := f.last("replica-announce-ip", "slave-announce-ip")
	master, follows := f.last("replicaof", "slaveof")
	if !ok || len(d.Args) != 1 || !loopback(d.Args[0]) && !nobody(d.Args[0]) || follows && len(master.Args) == 2 && loopback(master.Args[0]) {
		return nil
	}
	return []Finding{at(d, Fault, "the sentinels are told to find this server at "+d.Args[0]+", which is themselves", d.Name+" ADDRESS-OF-THIS-MACHINE")}
}

// absentFiles finds files that the server needs at its start.
func absentFiles(f file) (findings []Finding) {
	if d, ok := f.last("logfile"); ok && len(d.Args) == 1 && filepath.IsAbs(d.Args[0]) {
		dir := filepath.Dir(d.Args[0])
		if _, err := os.Stat(dir); err != nil {
			findings = append(findings, at(d, Fault, "the log cannot be written: "+reason(err), "mkdir -p "+dir+", and chown it to the user of the server."))
		}
	}
	if d, ok := f.last("aclfile"); ok && len(d.Args) == 1 && filepath.IsAbs(d.Args[0]) {
		if _, err := os.Stat(d.Args[0]); err != nil {
			findings = append(findings, at(d, Fault, "the file of users cannot be read: "+reason(err), "touch "+d.Args[0]+", and ACL SAVE fills it."))
		}
	}
	return findings
}

const (
	clientsLeast = 64        // three sentinels, two replicas and their pools need some dozens
	idleLeast    = 10        // seconds; pools keep connections for longer
	backlogLeast = 256 << 10 // a moment's writes
)

// tightLimits finds numbers that are far below what a set needs.
func tightLimits(f file) (findings []Finding) {
	if d, ok := f.last("maxclients"); ok {
		if n, err := strconv.Atoi(f.value("", "maxclients")); err == nil && n < clientsLeast {
			findings = append(findings, at(d, Warning, fmt.Sprintf("sentinels and replicas count, too: with %d connections clients are soon refused", n), "maxclients 10000"))
		}
	}
	if d, ok := f.last("timeout"); ok {
		if n, err := strconv.Atoi(f.value("", "timeout")); err == nil && n > 0 && n < idleLeast {
			findings = append(findings, at(d, Warning, fmt.Sprintf("clients that are idle for %d s are disconnected, those of every connection pool", n), "timeout 0, or 300"))
		}
	}
	if d, ok := f.last("repl-backlog-size"); ok {
		if n, err := conf.ParseMemory(f.value("", "repl-backlog-size")); err == nil && n < backlogLeast {
			findings = append(findings, at(d, Warning, "a replica that is away for a moment must copy all data again: so little of what it missed is kept", "repl-backlog-size 64mb"))
		}
	}
	return findings
}

// onlyExpiring is about a policy that may find nothing to let go.
func onlyExpiring(f file) []Finding {
	d, ok := f.last("maxmemory-policy")
	if !ok || !strings.HasPrefix(strings.ToLower(f.value("", "maxmemory-policy")), "volatile") {
		return nil
	}
	return []Finding{at(d, Hint, "only keys with a time to live may go: if there are too few of them, writes are refused (OOM)", "maxmemory-policy allkeys-lru, if all keys may go.")}
}

// strangeWatch is about ports and passwords of a sentinel that others do not expect.
func strangeWatch(f file) (findings []Finding) {
	if d, ok := f.last("port"); ok && f.value("", "port") == serverPort {
		findings = append(findings, at(d, Warning, serverPort+" is the port of data servers: clients and other sentinels look for this one elsewhere", "port "+sentinelPort))
	}
	for _, d := range f.sentinels("announce-port") {
		if len(d.Args) == 1 && d.Args[0] == serverPort && f.value(sentinelPort, "port") != serverPort {
			findings = append(findings, at(d, Warning, "the other sentinels are told to find this one at the port of a data server", "sentinel announce-port "+f.value(sentinelPort, "port")))
		}
	}
	own := f.secret("requirepass")
	for _, d := range f.sentinels("sentinel-pass") {
		if len(d.Args) == 1 && own != "" && d.Args[0] != own && len(f.sentinels("sentinel-user")) == 0 {
			findings = append(findings, at(d, Fault, "this is not the requirepass of this file: sentinels with the same lines refuse each other", "sentinel sentinel-pass PASSWORD, with the requirepass of all sentinels"))
		}
	}
	return findings
}
