package audit

import (
	"fmt"
	"strconv"

	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// File is the lines of a configuration.
type File struct {
	Sentinel bool
	Lines    []conf.Directive
}

// Together judges what files of one set mean for each other.
func Together(files []File) (findings []Finding) {
	var sentinels, servers []file
	for _, f := range files {
		switch {
		case f.Sentinel:
			sentinels = append(sentinels, file(f.Lines))
		default:
			servers = append(servers, file(f.Lines))
		}
	}
	findings = append(findings, copiedLines(sentinels)...)
	findings = append(findings, sharedNodes(sentinels, servers)...)
	if len(sentinels) > 1 {
		findings = append(findings, quorumOf(sentinels)...)
	}
	for _, s := range sentinels {
		for _, d := range servers {
			findings = append(findings, lockedOut(s, d)...)
		}
	}
	return findings
}

// copiedLines finds sentinels with one identity, as copies of a file have, or with different
// secrets.
func copiedLines(sentinels []file) (findings []Finding) {
	first := map[string]conf.Directive{}
	var secret *conf.Directive
	for _, f := range sentinels {
		for _, d := range f.sentinels("myid") {
			if len(d.Args) != 1 {
				continue
			}
			if before, ok := first[d.Args[0]]; ok {
				findings = append(findings, at(d, Fault, fmt.Sprintf("%s has the same myid: the two count as one sentinel", before.Pos.File), "Remove this line: the sentinel makes an id of its own at its start."))
				continue
			}
			first[d.Args[0]] = d
		}
		for _, d := range f.sentinels("cluster-secret") {
			switch {
			case len(d.Args) != 1:
			case secret == nil:
				secret = &d
			case secret.Args[0] != d.Args[0]:
				findings = append(findings, at(d, Fault, "the cluster-secret of "+secret.Pos.File+" is another one: these sentinels do not decide together", "sentinel cluster-secret, with the same value in all files."))
			}
		}
	}
	return findings
}

// quorumOf finds a quorum that the sentinels at hand cannot reach.
func quorumOf(sentinels []file) (findings []Finding) {
	for _, f := range sentinels {
		for _, d := range f.sentinels("monitor") {
			if len(d.Args) != 4 {
				continue
			}
			watch := 0
			for _, other := range sentinels {
				for _, o := range other.sentinels("monitor") {
					watch += bit.Of(len(o.Args) == 4 && o.Args[0] == d.Args[0])
				}
			}
			if quorum, _ := strconv.Atoi(d.Args[3]); watch > 1 && quorum > watch {
				findings = append(findings, at(d, Fault, fmt.Sprintf("the quorum is %d, but only %d of these files watch %s: no failover can start", quorum, watch, d.Args[0]), monitorLine(d, watch/2+1)))
			}
		}
	}
	return findings
}

// monitorLine is a line with another quorum.
func monitorLine(d conf.Directive, quorum int) string {
	return fmt.Sprintf("sentinel monitor %s %s %s %d", d.Args[0], d.Args[1], d.Args[2], quorum)
}

// lockedOut finds a server that asks for a password which its sentinels do not have.
func lockedOut(s, server file) (findings []Finding) {
	pass := server.secret("requirepass")
	if pass == "" {
		return nil
	}
	for _, d := range s.sentinels("monitor") {
		if len(d.Args) != 4 || d.Args[2] != server.value(serverPort, "port") && d.Args[2] != server.value("", "tls-port") {
			continue
		}
		own, line, user := "", d, false
		for _, end := range []string{"", "-file", "-env"} {
			for _, a := range s.sentinels("auth-pass" + end) {
				if len(a.Args) == 2 && a.Args[0] == d.Args[0] {
					own, line = passwordAt(end, a.Args[1]), a
				}
			}
		}
		for _, a := range s.sentinels("auth-user") {
			user = user || len(a.Args) == 2 && a.Args[0] == d.Args[0]
		}
		remedy := "sentinel auth-pass " + d.Args[0] + " PASSWORD, with the requirepass of the servers"
		where := server[0].Pos.File
		switch {
		case line.Pos == d.Pos:
			findings = append(findings, at(d, Fault, where+" has a requirepass, and there is no auth-pass: the sentinels cannot log in, and replace nothing", remedy))
		case own != "" && own != pass && !user:
			findings = append(findings, at(line, Fault, "this is not the requirepass of "+where+": the sentinels cannot log in", remedy))
		}
	}
	return findings
}
