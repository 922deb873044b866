package importer

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// This file checks what the operator has said about the source: its address, its credentials, and which of its
// processes are gone.

// helloTimeout is how long to listen for a sentinel, which announces itself every two seconds.
const helloTimeout = 5 * time.Second

// isMonitored reports whether a sentinel is connected to the server. It is false if the server refuses to say.
func isMonitored(c *conn) (bool, error) {
	v, err := c.do("PUBSUB", "NUMSUB", frontend.HelloChannel)
	if len(v.Array) == 2 && v.Array[1].Int > 0 {
		return true, nil
	} else if err != nil && !isReply(err) {
		return false, err
	}
	if v, err = c.do("CLIENT", "LIST"); isReply(err) {
		return false, nil
	}
	return strings.Contains(v.Text(), " name=sentinel-"), err
}

// unknownSentinels returns why a source that was named by a server's address must be named by a sentinel's, or "".
// Sentinels that the fence omits would promote a replica while the master follows the target, and then overwrite
// the master.
func (d *Driver) unknownSentinels(ctx context.Context, p *Plan, c *conn) (string, error) {
	if p.MasterName != "" || p.Cluster() || p.NoFence != "" {
		return "", nil
	}
	if monitored, err := isMonitored(c); err != nil || !monitored {
		return "", err
	}
	return fmt.Sprintf("sentinels monitor %s, and the fence must include them. Name one as the source: vedette migrate run %s",
		c.addr, admin.Printable(cmp.Or(d.awaitHello(ctx, c.addr), "SENTINEL-HOST:PORT"))), nil
}

// awaitHello returns the arguments of run that name a sentinel of the server, or "" if none announces itself.
func (d *Driver) awaitHello(ctx context.Context, addr string) string {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	c, err := dial(ctx, addr, d.Source)
	if err != nil {
		return ""
	}
	for v, err := c.do("SUBSCRIBE", frontend.HelloChannel); err == nil; v, err = c.Receive(ctx) {
		if len(v.Array) != 3 {
			continue
		}
		if hello := strings.Split(v.Array[2].Text(), ","); len(hello) >= 8 {
			return net.JoinHostPort(hello[0], hello[1]) + " --source-master " + hello[4]
		}
	}
	return ""
}

// refuseReplica returns the error for a source that is a replica.
func (d *Driver) refuseReplica(ctx context.Context, c *conn, f fields) error {
	kind, instead := "its master", net.JoinHostPort(f["master_host"], f["master_port"])
	if monitored, _ := isMonitored(c); monitored {
		kind, instead = "one of its sentinels", cmp.Or(d.awaitHello(ctx, c.addr), "SENTINEL-HOST:PORT")
	}
	return refusef("%s is a replica. Name %s as the source: vedette migrate run %s", c.addr, kind, admin.Printable(instead))
}

// probe sends PING to a process of the source.
func probe(ctx context.Context, addr string, o client.Options) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := dial(ctx, addr, o)
	if err == nil {
		_, err = c.do("PING")
	}
	return err
}

func responds(ctx context.Context, addr string, o client.Options) bool {
	err := probe(ctx, addr, o)
	return err == nil || isReply(err) || isAccessError(err)
}

// isAccessError reports whether a process has responded, and the credentials or TLS options do not suit it.
func isAccessError(err error) bool {
	var alert *net.OpError
	return hasPrefix(err, "NOAUTH", "WRONGPASS") || errors.As(err, new(tlsconfig.TLSMismatchError)) ||
		errors.As(err, &alert) && alert.Op == "remote error" || err != nil && strings.Contains(err.Error(), "x509: ")
}

// CheckAccess returns an error if the goal needs the source, and the source rejects this process's options. A source
// that is down is no error: the driver waits for it. goal may be empty.
func (d *Driver) CheckAccess(ctx context.Context, s *State, goal Goal) error {
	if s.Reached(goal) || s.Phase == cutover.RolledBack && goal != Rollback || goal == Cutover && s.Phase.OnTarget() ||
		s.Fence == nil && (goal == Abort || goal == Finish) || s.VolatileFence && goal == Finish {
		return nil
	}
	var err error
	if s.MasterName != "" {
		err = probe(ctx, s.Source, d.SourceSentinel)
	}
	if err == nil {
		var master string
		if master, err = d.sourceMaster(ctx, &s.Plan); err == nil {
			err = probe(ctx, master, d.Source)
		}
	}
	if !isAccessError(err) {
		return nil
	}
	return refusef("cannot access the source: %v. This command needs the --source-* options of vedette migrate run%s", err,
		strings.TrimSuffix(": "+admin.Printable(s.SourceOptions), ": "))
}

// CheckIgnored returns an error if r ignores a process that responds. It returns those that an earlier request
// ignored, and that are back.
func (d *Driver) CheckIgnored(ctx context.Context, s *State, r Request) (back []string, err error) {
	for _, addr := range slices.Concat(r.Ignore, s.Ignore) {
		if !responds(ctx, addr, d.Source) {
			continue
		}
		if slices.Contains(r.Ignore, addr) {
			return nil, refusef("%s responds, and --ignore is only for processes that are permanently gone: repair it, or shut it down", addr)
		}
		if f := s.Fence; f != nil && f.Servers[addr][0]+f.Sentinels[addr] == "" && r.Goal == Rollback {
			return nil, refusef("%s responds, but the cutover ignored it, so it is not fenced: shut it down", addr)
		}
		back = append(back, addr)
	}
	return back, nil
}

// sourceTLS returns the current TLS configuration for the source, or nil.
func (d *Driver) sourceTLS() *tls.Config {
	if d.Source.Reload != nil {
		return d.Source.Reload(d.Source).TLS
	}
	return d.Source.TLS
}

// relayCertFault returns why a source that replicates with TLS would reject the relay, or "". It assumes that the
// source trusts the CAs by which c verifies the source.
func relayCertFault(c *tls.Config) string {
	const prefix = "the source replicates with TLS, and "
	own := serverTLS(c)
	if own == nil {
		return prefix + "--source-cert was not given"
	}
	var cert *tls.Certificate
	var err error
	if own.GetCertificate == nil {
		cert = &own.Certificates[0]
	} else if cert, err = own.GetCertificate(nil); err != nil {
		return prefix + err.Error()
	}
	chain, err := x509.ParseCertificates(slices.Concat(cert.Certificate...))
	switch {
	case err != nil:
	case c.VerifyConnection != nil:
		err = c.VerifyConnection(tls.ConnectionState{PeerCertificates: chain})
	default:
		o := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
		for _, issuer := range chain[1:] {
			o.Intermediates.AddCert(issuer)
		}
		_, err = chain[0].Verify(o)
	}
	if err == nil || errors.As(err, new(x509.HostnameError)) { // a replica does not check its master's name
		return ""
	}
	return fmt.Sprintf("%s--source-cert is not a server certificate from a CA in --source-cacert (%v)", prefix, err)
}

// probeReplication returns why a master cannot be followed, and why it cannot follow, or "". A command counts as
// permitted only if the server complains about its arguments.
func probeReplication(c *conn, f fields) (noStream, noReplicaOf string, err error) {
	forbids := func(complaints []string, args ...any) string {
		_, reply := c.do(args...)
		if !isReply(reply) || hasPrefix(reply, "BUSY", "LOADING") {
			err = cmp.Or(err, reply)
		} else if slices.ContainsFunc(complaints, func(text string) bool { return strings.Contains(reply.Error(), text) }) {
			return ""
		}
		return fmt.Sprint("it forbids ", args[0])
	}
	noStream = forbids([]string{"wrong number"}, "PSYNC")
	if user, err := c.do("ACL", "WHOAMI"); err == nil { // arity is checked before permissions; otherwise the copy finds out
		if r, err := c.do("ACL", "DRYRUN", user.Text(), "PSYNC", "?", "-1"); err == nil && r.Text() != "OK" {
			noStream = "it forbids PSYNC"
		}
	}
	if f.offset() < 0 || f["master_replid"] == "" {
		noStream = cmp.Or(noStream, noOffset)
	}
	if f["vedette_version"] == "" {
		noReplicaOf = forbids([]string{"Invalid master port", "not an integer"}, "REPLICAOF", "invalid", "invalid")
	}
	return noStream, noReplicaOf, err
}
