package audit

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// A server or sentinel that is running can be asked for more than its file says.

// set returns what is wrong with the sets that the sentinel of a file watches, as `vedette status` says
// it; ok is false if the sentinel does not run.
func (l Live) set(ctx context.Context, f file) (findings []Finding, ok bool) {
	access := admin.Access{Sentinels: []string{f.ownAddr(sentinelPort)}, Patience: l.Patience,
		Sentinel: client.Options{Password: f.secret("requirepass"), AuthOptional: true, Dial: l.own(f)}, Node: client.Options{AuthOptional: true, Dial: l.Dial}}
	for _, d := range f.sentinels("monitor") {
		if len(d.Args) == 4 {
			access.Node.Username, access.Node.Password = f.credentials(d.Args[0])
			break
		}
	}
	d := admin.Open(access)
	defer d.Close()
	if _, err := d.Sentinel(ctx, access.Sentinels[0], "PING"); err != nil {
		return nil, false
	}
	return told(d.Look(ctx).Warnings), true
}

// server returns what is wrong with the data server of a file, if it runs.
func (l Live) server(ctx context.Context, f file) []Finding {
	addr := f.ownAddr(serverPort)
	conn, err := l.dial(ctx, addr, client.Options{Password: f.secret("requirepass"), AuthOptional: true}, l.own(f))
	if err != nil {
		return nil
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, l.Patience)
	defer cancel()
	v, err := conn.Do(ctx, "INFO")
	s := diagnosis.Server{Addr: addr, Up: err == nil}
	if err != nil {
		s.Text = client.Reason(err)
	} else {
		s.Info = info.ParseServer(v.Text(), time.Now())
	}
	return told(diagnosis.DiagnoseServer(time.Now(), s))
}

func told(found []diagnosis.Finding) (findings []Finding) {
	for i := range found {
		grade := Grade(min(found[i].Health, diagnosis.Down))
		findings = append(findings, Finding{Running: true, Grade: grade, Text: found[i].Text, Remedy: found[i].Advice})
	}
	return findings
}

// own dials the server that a file is for: with TLS if it has no other port.
func (l Live) own(f file) client.DialFunc {
	if f.value("", "port") == "0" {
		return l.Dial
	}
	return nil
}

// ownAddr returns the address at which this machine reaches the server of a file.
func (f file) ownAddr(usual string) string {
	port := f.value(usual, "port")
	if port == "0" {
		port = f.value(port, "tls-port")
	}
	bind, _ := f.last("bind")
	for _, host := range bind.Args {
		if host = strings.TrimPrefix(host, "-"); !slices.Contains([]string{"*", "0.0.0.0", "::", "::*"}, host) {
			return net.JoinHostPort(host, port)
		}
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// credentials are those with which a sentinel logs in to the servers of a master.
func (f file) credentials(name string) (user, password string) {
	for _, end := range []string{"", "-file", "-env"} {
		for _, d := range f.sentinels("auth-pass" + end) {
			if len(d.Args) == 2 && d.Args[0] == name {
				password = passwordAt(end, d.Args[1])
			}
		}
	}
	for _, d := range f.sentinels("auth-user") {
		if len(d.Args) == 2 && d.Args[0] == name {
			user = d.Args[1]
		}
	}
	return user, password
}
