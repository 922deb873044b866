package audit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Live tries what a file implies: names, connections, credentials and rights. It changes
// nothing on the servers it talks to.
type Live struct {
	Dial     client.DialFunc // of links to other nodes; nil: without TLS
	Patience time.Duration   // for each server

	runs bool // the sentinel of the file: it has said already whom it does not reach
}

// Server tries the address and the master of a redis.conf.
func (l Live) Server(ctx context.Context, ds []conf.Directive) []Finding {
	f := file(ds)
	findings := append(l.server(ctx, f), l.listens(ctx, f, f.value(serverPort, "port"), f.secret("requirepass"))...)
	d, ok := f.last("replicaof", "slaveof")
	if !ok || len(d.Args) != 2 || strings.EqualFold(d.Args[0], "no") {
		return findings
	}
	o := client.Options{Username: f.value("", "masteruser"), Password: f.secret("masterauth")}
	conn, bad := l.connect(ctx, d, net.JoinHostPort(d.Args[0], d.Args[1]), "the master", o, "masterauth and masteruser")
	if bad != nil {
		return append(findings, *bad)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, l.Patience)
	defer cancel()
	// With these words PSYNC is refused by every master, after it has looked at rights.
	for _, command := range [][]any{{"PING"}, {"REPLCONF", "capa", "eof"}, {"PSYNC", "?", "-1", "FAILOVER"}} {
		switch _, err := conn.Do(ctx, command...); {
		case isNoPerm(err):
			return append(findings, at(d, Fault, "the master does not let this user replicate: "+err.Error(), grant(o.Username, "psync +replconf +ping")))
		case isBroken(err):
			return append(findings, untried(d, "the master", err))
		}
	}
	return findings
}

// Sentinel tries the masters, their replicas and the sentinels that a sentinel.conf names.
func (l Live) Sentinel(ctx context.Context, ds []conf.Directive) []Finding {
	f := file(ds)
	findings, runs := l.set(ctx, f)
	l.runs = runs
	findings = append(findings, l.listens(ctx, f, f.value(sentinelPort, "port"), f.secret("requirepass"))...)
	for _, d := range f.sentinels("monitor") {
		if len(d.Args) == 4 {
			findings = append(findings, l.master(ctx, f, d)...)
		}
	}
	o := client.Options{AuthOptional: true, Password: f.secret("requirepass")}
	for _, end := range []string{"", "-file", "-env"} {
		for _, d := range f.sentinels("sentinel-pass" + end) {
			o.Password = passwordAt(end, strings.Join(d.Args, " "))
		}
	}
	for _, d := range f.sentinels("sentinel-user") {
		o.Username = strings.Join(d.Args, " ")
	}
	tried := map[string]bool{}
	for _, d := range f.sentinels("known-sentinel") {
		if len(d.Args) != 4 {
			continue
		}
		addr := net.JoinHostPort(d.Args[1], d.Args[2])
		if tried[addr] {
			continue
		}
		tried[addr] = true
		conn, bad := l.connect(ctx, d, addr, "the sentinel", o, "sentinel sentinel-pass and sentinel-user")
		if bad != nil {
			findings = append(findings, l.unsaid(bad)...)
			continue
		}
		conn.Close()
	}
	return findings
}

// listens finds out whether a port can be had, or belongs to the server that the file is for.
func (l Live) listens(ctx context.Context, f file, port, pass string) (findings []Finding) {
	bind, ok := f.last("bind")
	hosts := bind.Args
	if !ok || len(hosts) == 0 {
		hosts = []string{"*"}
	}
	for _, host := range hosts {
		mayLack := strings.HasPrefix(host, "-")
		host = strings.TrimPrefix(host, "-")
		if host == "*" {
			host = ""
		}
		ln, err := net.Listen("tcp", net.JoinHostPort(host, port))
		switch {
		case err == nil:
			ln.Close()
		case errors.Is(err, syscall.EADDRNOTAVAIL) && mayLack:
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			findings = append(findings, about(f, bind, Fault, "no interface of this machine has the address "+host, "ip address shows those there are."))
		case errors.Is(err, syscall.EADDRINUSE):
			findings = append(findings, l.inUse(ctx, f, host, port, pass)...)
			return findings
		case errors.Is(err, os.ErrPermission):
			findings = append(findings, about(f, bind, Fault, "port "+port+" is for root alone", "A port above 1023."))
		}
	}
	return findings
}

// inUse looks who has the port: the server itself may be running.
func (l Live) inUse(ctx context.Context, f file, host, port, pass string) []Finding {
	if host == "" {
		host = "127.0.0.1"
	}
	d, _ := f.last("port")
	conn, err := l.dial(ctx, net.JoinHostPort(host, port), client.Options{Password: pass, AuthOptional: true}, nil)
	if err == nil {
		conn.Close()
		return nil
	}
	var refused *resp.Error
	if errors.As(err, &refused) {
		return []Finding{about(f, d, Warning, "the server that runs on port "+port+" does not take the password of this file: "+refused.Error(),
			"Restart it, or CONFIG SET requirepass.")}
	}
	return []Finding{about(f, d, Fault, "port "+port+" belongs to another program: "+client.Reason(err), "ss -ltnp shows which one.")}
}

// master tries one master as a sentinel would use it, and its replicas.
func (l Live) master(ctx context.Context, f file, d conf.Directive) []Finding {
	name, o := d.Args[0], client.Options{AuthOptional: true}
	o.Username, o.Password = f.credentials(name)
	credentials := fmt.Sprintf("sentinel auth-pass %s PASSWORD, and auth-user", name)
	conn, bad := l.connect(ctx, d, net.JoinHostPort(d.Args[1], d.Args[2]), "the master", o, credentials)
	if bad != nil {
		return l.unsaid(bad)
	}
	defer conn.Close()
	within, cancel := context.WithTimeout(ctx, l.Patience)
	defer cancel()
	v, err := conn.Do(within, "INFO") // first: rights leaves the connection in a transaction
	if isBroken(err) {
		return []Finding{untried(d, "the master", err)}
	}
	said := info.ParseServer(v.Text(), time.Now())
	needed := neededRights(f, name, said.Cluster)
	findings := rights(within, conn, d, "the master", o.Username, needed)
	if err != nil {
		return append(findings, at(d, Fault, "the master does not answer INFO: "+client.Reason(err), ""))
	}
	if said.Role == info.RoleSlave {
		return append(findings, at(d, Hint, fmt.Sprintf("this server is a replica of %s now", said.MasterAddr),
			"Nothing to do if the sentinels have failed over since; otherwise name the master."))
	}
	for _, addr := range slices.Sorted(maps.Keys(said.ReplicaLinks)) {
		findings = append(findings, l.replica(ctx, d, addr, o, credentials, needed)...)
	}
	if len(said.ReplicaLinks) == 0 && !l.runs {
		findings = append(findings, at(d, Warning, "the master has no replica: nobody could take over", fmt.Sprintf("REPLICAOF %s %s, on another server.", d.Args[1], d.Args[2])))
	}
	return findings
}

// replica tries one of the replicas that a master names.
func (l Live) replica(ctx context.Context, d conf.Directive, addr string, o client.Options, credentials string, needed [][]any) []Finding {
	conn, bad := l.connect(ctx, d, addr, "the replica", o, credentials)
	if bad != nil {
		return l.unsaid(bad)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, l.Patience)
	defer cancel()
	return rights(ctx, conn, d, "the replica "+addr, o.Username, needed)
}

// unsaid is a failure to connect, unless the sentinel has told of it. It does not know a password
// that only the file has.
func (l Live) unsaid(bad *Finding) []Finding {
	if l.runs && !strings.Contains(bad.Text, "refuses the password") {
		return nil
	}
	return []Finding{*bad}
}

// connect dials as a node would, and says what is in the way.
func (l Live) connect(ctx context.Context, d conf.Directive, addr, what string, o client.Options, credentials string) (*client.Conn, *Finding) {
	conn, err := l.dial(ctx, addr, o, l.Dial)
	if err == nil {
		return conn, nil
	}
	finding := at(d, Fault, fmt.Sprintf("%s at %s cannot be reached: %s", what, addr, client.Reason(err)), "Is it running, and does its bind allow this machine?")
	var refused *resp.Error
	var dns *net.DNSError
	switch {
	case client.IsTLSMismatch(err):
		finding.Remedy = "Both sides must use TLS, or none: tls-replication here, and the port or tls-port of that server."
	case errors.As(err, &refused):
		finding.Text = fmt.Sprintf("%s at %s refuses the password or user of this file: %s", what, addr, refused)
		finding.Remedy = credentials + " with what it expects."
	case errors.As(err, &dns):
		finding.Text = fmt.Sprintf("the name of %s does not resolve: %s", what, dns.Name)
		finding.Remedy = "Mend the name, or use an address."
	}
	return nil, &finding
}

func (l Live) dial(ctx context.Context, addr string, o client.Options, dial client.DialFunc) (*client.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, l.Patience)
	defer cancel()
	o.Dial = dial
	conn, err := client.Dial(ctx, "tcp", addr, o)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Do(ctx, "PING"); err != nil && !isNoPerm(err) {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
