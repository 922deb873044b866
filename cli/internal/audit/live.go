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

// Live checks a configuration against the network: DNS, connectivity, credentials and ACL permissions.
// It does not modify the servers.
type Live struct {
	Dial    client.DialFunc // dials other nodes; nil means plain TCP
	Timeout time.Duration   // per server
	// Login, if set, returns credentials for the configured server when its file reveals none.
	Login func(addr string) (user, password string)

	sentinelRunning bool // the configured sentinel is running and has already reported unreachable servers
}

// Server checks the listen address and the master of a redis.conf.
func (l Live) Server(ctx context.Context, ds []conf.Directive) []Finding {
	f := file(ds)
	findings := append(l.diagnoseServer(ctx, f), l.checkListen(ctx, f, f.value(serverPort, "port"), f.secret("requirepass"))...)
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
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	// Every master rejects PSYNC with these arguments, but only after the ACL check.
	for _, command := range [][]any{{"PING"}, {"REPLCONF", "capa", "eof"}, {"PSYNC", "?", "-1", "FAILOVER"}} {
		switch _, err := conn.Do(ctx, command...); {
		case isNoPerm(err):
			return append(findings, findingAt(d, Fault, "this user lacks permission to replicate from the master: "+err.Error(), grant(o.Username, "psync +replconf +ping")))
		case isConnError(err):
			return append(findings, incompleteCheck(d, "the master", err))
		}
	}
	return findings
}

// Sentinel checks the masters in a sentinel.conf, their replicas, and the known sentinels.
func (l Live) Sentinel(ctx context.Context, ds []conf.Directive) []Finding {
	f := file(ds)
	findings, runs := l.diagnoseSentinel(ctx, f)
	l.sentinelRunning = runs
	findings = append(findings, l.checkListen(ctx, f, f.value(sentinelPort, "port"), f.secret("requirepass"))...)
	for _, d := range f.sentinelLines("monitor") {
		if len(d.Args) == 4 {
			findings = append(findings, l.checkMaster(ctx, f, d)...)
		}
	}
	o := client.Options{AuthOptional: true, Password: f.secret("requirepass")}
	for _, suffix := range []string{"", "-file", "-env"} {
		for _, d := range f.sentinelLines("sentinel-pass" + suffix) {
			o.Password = resolvePassword(suffix, strings.Join(d.Args, " "))
		}
	}
	for _, d := range f.sentinelLines("sentinel-user") {
		o.Username = strings.Join(d.Args, " ")
	}
	tried := map[string]bool{}
	for _, d := range f.sentinelLines("known-sentinel") {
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
			findings = append(findings, l.unlessReported(bad)...)
			continue
		}
		conn.Close()
	}
	return findings
}

// checkListen verifies that the port is free, or in use by the server that the file configures.
func (l Live) checkListen(ctx context.Context, f file, port, pass string) (findings []Finding) {
	bind, ok := f.last("bind")
	hosts := bind.Args
	if !ok || len(hosts) == 0 {
		hosts = []string{"*"}
	}
	for _, host := range hosts {
		optional := strings.HasPrefix(host, "-")
		host = strings.TrimPrefix(host, "-")
		if host == "*" {
			host = ""
		}
		ln, err := net.Listen("tcp", net.JoinHostPort(host, port))
		switch {
		case err == nil:
			ln.Close()
		case errors.Is(err, syscall.EADDRNOTAVAIL) && optional:
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			findings = append(findings, findingIn(f, bind, Fault, "no network interface on this host has the address "+host, "Run `ip address` to list the available addresses."))
		case errors.Is(err, syscall.EADDRINUSE):
			findings = append(findings, l.checkPortOwner(ctx, f, host, port, pass)...)
			return findings
		case errors.Is(err, os.ErrPermission):
			findings = append(findings, findingIn(f, bind, Fault, "port "+port+" requires root privileges", "Use a port above 1023."))
		}
	}
	return findings
}

// checkPortOwner probes a port that is in use, since the configured server may already be running on
// it.
func (l Live) checkPortOwner(ctx context.Context, f file, host, port, pass string) []Finding {
	if host == "" {
		host = "127.0.0.1"
	}
	d, _ := f.last("port")
	conn, err := l.dial(ctx, net.JoinHostPort(host, port), client.Options{Password: pass, AuthOptional: true}, nil)
	if err == nil {
		conn.Close()
		return nil
	}
	if refused, ok := errors.AsType[*resp.Error](err); ok {
		return []Finding{findingIn(f, d, Warning, "the server running on port "+port+" rejects the password in this file: "+refused.Error(),
			"Restart it, or update the password with CONFIG SET requirepass.")}
	}
	return []Finding{findingIn(f, d, Fault, "port "+port+" is in use by another process: "+client.Reason(err), "Run `ss -ltnp` to identify the process.")}
}

// checkMaster connects to a master and its replicas with the sentinel's credentials.
func (l Live) checkMaster(ctx context.Context, f file, d conf.Directive) []Finding {
	name, o := d.Args[0], client.Options{AuthOptional: true}
	o.Username, o.Password = f.credentials(name)
	credentials := fmt.Sprintf("sentinel auth-pass %s PASSWORD, and auth-user", name)
	conn, bad := l.connect(ctx, d, net.JoinHostPort(d.Args[1], d.Args[2]), "the master", o, credentials)
	if bad != nil {
		return l.unlessReported(bad)
	}
	defer conn.Close()
	reqCtx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	// Send INFO before checkPermissions, which leaves the connection inside MULTI.
	v, err := conn.Do(reqCtx, "INFO")
	if isConnError(err) {
		return []Finding{incompleteCheck(d, "the master", err)}
	}
	state := info.ParseServer(v.Text(), time.Now())
	needed := requiredCommands(f, name, state.Cluster)
	findings := checkPermissions(reqCtx, conn, d, "the master", o.Username, needed)
	if err != nil {
		return append(findings, findingAt(d, Fault, "INFO failed on the master: "+client.Reason(err), ""))
	}
	if state.Role == info.RoleSlave {
		return append(findings, findingAt(d, Hint, fmt.Sprintf("this server is currently a replica of %s", state.MasterAddr),
			"This is expected after a failover. Otherwise, specify the master's address."))
	}
	for _, addr := range slices.Sorted(maps.Keys(state.ReplicaLinks)) {
		findings = append(findings, l.checkReplica(ctx, d, addr, o, credentials, needed)...)
	}
	if len(state.ReplicaLinks) == 0 && !l.sentinelRunning {
		findings = append(findings, findingAt(d, Warning, "the master has no replica to fail over to", fmt.Sprintf("Run REPLICAOF %s %s on another server.", d.Args[1], d.Args[2])))
	}
	return findings
}

// checkReplica checks access to a replica listed in the master's INFO.
func (l Live) checkReplica(ctx context.Context, d conf.Directive, addr string, o client.Options, credentials string, needed [][]any) []Finding {
	conn, bad := l.connect(ctx, d, addr, "the replica", o, credentials)
	if bad != nil {
		return l.unlessReported(bad)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	return checkPermissions(ctx, conn, d, "the replica "+addr, o.Username, needed)
}

// unlessReported drops a connection failure that the running sentinel has already reported.
// Authentication failures are kept, because the file's password may differ from the running sentinel's.
func (l Live) unlessReported(bad *Finding) []Finding {
	if l.sentinelRunning && !strings.Contains(bad.Text, "rejects the credentials") {
		return nil
	}
	return []Finding{*bad}
}

// connect dials and authenticates as the configured node would. On failure it returns a finding.
func (l Live) connect(ctx context.Context, d conf.Directive, addr, what string, o client.Options, credentials string) (*client.Conn, *Finding) {
	conn, err := l.dial(ctx, addr, o, l.Dial)
	if err == nil {
		return conn, nil
	}
	finding := findingAt(d, Fault, fmt.Sprintf("%s at %s cannot be reached: %s", what, addr, client.Reason(err)), "Check that it is running and that its bind address is reachable from this host.")
	var refused *resp.Error
	var dns *net.DNSError
	switch {
	case client.IsTLSMismatch(err):
		finding.Remedy = "Enable TLS on both sides or neither: check tls-replication here, and port or tls-port on that server."
	case errors.As(err, &refused):
		finding.Text = fmt.Sprintf("%s at %s rejects the credentials in this file: %s", what, addr, refused)
		finding.Remedy = credentials + " must match that server's credentials."
	case errors.As(err, &dns):
		finding.Text = fmt.Sprintf("the host name of %s does not resolve: %s", what, dns.Name)
		finding.Remedy = "Correct the host name, or use an IP address."
	}
	return nil, &finding
}

func (l Live) dial(ctx context.Context, addr string, o client.Options, dial client.DialFunc) (*client.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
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
