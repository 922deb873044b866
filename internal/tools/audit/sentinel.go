package audit

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Sentinel judges the lines of a sentinel.conf.
func Sentinel(ds []conf.Directive) (findings []Finding) {
	f := file(ds)
	for _, rule := range []func(file) []Finding{
		repeated, sentinelPorts, watchesNothing, quorums, addresses, openToStrangers, patience, keepsState, openSecrets,
		watchedPlaces, oneServerTwice, highQuorum, announced, milliseconds, timeoutFits, watcherLogins, notForSentinels, strangeWatch, listedAddresses,
	} {
		findings = append(findings, rule(f)...)
	}
	return findings
}

// sentinels are the lines "sentinel NAME …", with what follows the name as arguments.
func (f file) sentinels(name string) (lines []conf.Directive) {
	for _, d := range f {
		if d.Name == "sentinel" && len(d.Args) > 0 && strings.EqualFold(d.Args[0], name) {
			d.Args = d.Args[1:]
			lines = append(lines, d)
		}
	}
	return lines
}

func watchesNothing(f file) []Finding {
	if len(f.sentinels("monitor")) > 0 {
		return nil
	}
	return []Finding{about(f, conf.Directive{}, Warning, "no line \"sentinel monitor\": this sentinel watches no master",
		"sentinel monitor mymaster 10.0.0.1 6379 2, with the master's address.").without("sentinel monitor")}
}

func quorums(f file) (findings []Finding) {
	for _, d := range f.sentinels("monitor") {
		if len(d.Args) != 4 {
			continue
		}
		quorum, _ := strconv.Atoi(d.Args[3])
		known := map[string]bool{}
		for _, k := range f.sentinels("known-sentinel") {
			if len(k.Args) == 4 && k.Args[0] == d.Args[0] {
				known[k.Args[3]] = true
			}
		}
		switch {
		case quorum == 1:
			findings = append(findings, at(d, Warning, "with quorum 1 a sentinel whose own network is down may call the master dead",
				"Quorum 2, and three sentinels."))
		case len(known) > 0 && quorum > len(known)+1:
			findings = append(findings, at(d, Fault, fmt.Sprintf("the quorum is %d, but there are only %d sentinels: no failover can start", quorum, len(known)+1),
				fmt.Sprintf("Quorum %d.", (len(known)+1)/2+1)))
		}
	}
	return findings
}

// addresses finds masters and sentinels that other machines cannot reach.
func addresses(f file) (findings []Finding) {
	remote := false
	for _, d := range f.sentinels("monitor") {
		if len(d.Args) == 4 && loopback(d.Args[1]) {
			findings = append(findings, at(d, Hint, d.Args[1]+" is this machine: sentinels on others find another master there, or none",
				"The address by which the others reach it."))
			continue
		}
		remote = true
	}
	if f.yes("no", "tls-replication") && f.value("0", "tls-port") == "0" {
		d, _ := f.last("tls-replication")
		findings = append(findings, at(d, Fault, "sentinels with this line speak TLS with each other, and this one has no port for that",
			"tls-port 26379, and port 0 or another number."))
	}
	if remote && !f.reachable() {
		d, _ := f.last("bind")
		findings = append(findings, at(d, Fault, "the other sentinels cannot reach this one", "bind with an address of the network they share."))
	}
	if remote && f.yes("no", "protected-mode") && !f.guarded() {
		d, _ := f.last("protected-mode")
		findings = append(findings, at(d, Fault, "without a password, protected mode refuses the other sentinels", "protected-mode no, or requirepass on all of them."))
	}
	return findings
}

// openToStrangers finds a sentinel that takes in whoever reaches its port.
func openToStrangers(f file) []Finding {
	certificates := f.yes("no", "tls-cluster") && f.yes("no", "tls-replication") // they prove who is one
	secret := slices.ContainsFunc([]string{"", "-file", "-env"}, func(end string) bool { return len(f.sentinels("cluster-secret"+end)) > 0 })
	if !f.reachable() || certificates || secret {
		return nil
	}
	return []Finding{about(f, conf.Directive{}, Warning, "there is no cluster-secret: whoever reaches the port can become one of the sentinels that decide",
		"sentinel cluster-secret, with the same `openssl rand -hex 32` on all sentinels.").without("sentinel cluster-secret")}
}

// Times of down-after-milliseconds outside of which people are surprised.
const (
	hastyDownAfter = time.Second
	lazyDownAfter  = 15 * time.Second
	usualDownAfter = 30 * time.Second // without a line
	sluggish       = 5 * time.Minute  // nobody waits that long
)

func patience(f file) (findings []Finding) {
	for _, m := range f.sentinels("monitor") {
		if len(m.Args) == 0 {
			continue
		}
		line, after := m, usualDownAfter
		for _, d := range f.sentinels("down-after-milliseconds") {
			if len(d.Args) == 2 && d.Args[0] == m.Args[0] {
				ms, _ := strconv.Atoi(d.Args[1])
				line, after = d, time.Duration(ms)*time.Millisecond
			}
		}
		switch {
		case after < hastyDownAfter && after > secondsMost/10*time.Millisecond:
			findings = append(findings, at(line, Hint, fmt.Sprintf("a master that is silent for %s is replaced: a busy machine may look dead", after),
				"1000 or more, unless you have measured it."))
		case after > lazyDownAfter:
			grade := Hint
			if after > sluggish {
				grade = Warning
			}
			findings = append(findings, at(line, grade, fmt.Sprintf("a dead master is noticed after %s, and clients wait that long", after),
				fmt.Sprintf("sentinel down-after-milliseconds %s 5000", m.Args[0])))
		}
	}
	return findings
}

// keepsState is about what a sentinel writes.
func keepsState(f file) (findings []Finding) {
	findings = folder(f)
	i := slices.IndexFunc(findings, func(x Finding) bool { return x.Line == 0 })
	if i >= 0 {
		findings[i].Text = "there is no dir: what this sentinel agrees on with the others goes to the folder in which it is started"
	}
	if len(f) == 0 {
		return findings
	}
	name := f[0].Pos.File
	if info, err := os.Stat(name); err == nil && info.Mode().Perm()&0o200 == 0 {
		findings = append(findings, Finding{File: name, Grade: Warning, Text: "the file is read-only: the sentinel cannot keep what changes in it", Remedy: "chmod u+w " + name})
	}
	return findings
}
