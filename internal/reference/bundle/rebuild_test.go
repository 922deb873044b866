package bundle

import (
	"bytes"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

func parseUsers(lines []string) map[string]desired.User {
	users := map[string]desired.User{}
	for _, line := range lines {
		words, _ := conf.SplitArgs(line)
		users[words[1]] = desired.User{}.With(words[2:]...)
	}
	return users
}

// Whatever has happened to the users since init: the bundles can log in, old hosts cannot, and with an
// encrypted backup every other password is exactly as valid as it was.
func TestRebuildPasswords(t *testing.T) {
	spec := saved(t, time.Now()).Spec
	for seed := range uint64(300) {
		r, secrets, live := rand.New(rand.NewPCG(seed, 0)), reference.NewSecrets(), map[string]desired.User{"shop": desired.User{}.With("on", ">rotated", "+get")}
		for _, u := range reference.ServerUsers() {
			changes := [][]string{nil, {">rotated"}, {"resetpass", ">rotated"}, {"off"}}
			live[u.Name] = parseUsers([]string{u.Directive(secrets)})[u.Name].With(changes[r.IntN(len(changes))]...)
		}
		stored := new(desired.State).Export("m", live, nil, seed%3 > 0)
		p := planRebuild(&spec, secrets, reference.NewSecrets(), &stored)
		users, warnings := parseUsers(p.config.ServerUserLines), strings.Join(p.warnings, "\n")
		for _, u := range append(reference.ServerUsers(), reference.User{Name: "shop"}) {
			before, after, forHosts := live[u.Name], users[u.Name], slices.Contains(hostSecrets(), u.Password)
			needed := forHosts || u.Name == "admin" || before.Enabled && u.Name != "default" && u.Name != "shop"
			if needed && !after.Accepts(p.config.Secrets[u.Password]) {
				t.Fatalf("seed %d: %s rejects the directory's password", seed, u.Name)
			}
			for _, password := range []string{secrets[u.Password], "rotated"} {
				if forHosts && after.Accepts(password) || !forHosts && stored.Secrets && before.Accepts(password) != after.Accepts(password) {
					t.Fatalf("seed %d: %s went from %+v to %+v", seed, u.Name, before, after)
				}
			}
		}
		if warned := strings.Contains(warnings, "not encrypted") && strings.Contains(warnings, `"shop" has its permissions but no password`); warned == stored.Secrets {
			t.Fatalf("seed %d: %s", seed, warnings)
		}
		if p.config.Secrets[reference.ServerDefault] != secrets[reference.ServerDefault] {
			t.Fatalf("seed %d: the applications' password has changed", seed)
		}
	}
}

func TestDataOfRebuild(t *testing.T) {
	var file, packed bytes.Buffer
	w, id := rdb.NewWriter(&file, rdb.Options{}), strings.Repeat("b", 40)
	w.Header()
	w.Aux("repl-id", strings.Repeat("a", 40))
	w.SelectDB(0)
	w.StringKey(rdb.NoMeta(), []byte("key"), []byte("value"))
	check(t, w.End())
	check(t, packData(&packed, io.NewSectionReader(bytes.NewReader(file.Bytes()), 0, int64(file.Len())), id))
	for n := range packed.Len() {
		if err := withData(t, packed.Bytes()[:n]).WriteData(Instance{}, io.Discard); err == nil {
			t.Fatalf("accepted %d of %d bytes", n, packed.Len())
		}
	}
	file.Reset()
	check(t, withData(t, packed.Bytes()).WriteData(Instance{}, &file))
	got := map[string]string{}
	for r := rdb.NewReader(&file, rdb.ReaderOptions{}); ; {
		event, err := r.Next()
		if err == io.EOF {
			break
		}
		switch check(t, err); e := event.(type) {
		case *rdb.Aux:
			got[string(e.Key)] = string(e.Value)
		case *rdb.Record:
			got[string(e.Key)] = "present"
		}
	}
	if got["repl-id"] != id || got["key"] == "" {
		t.Errorf("got %v", got)
	}
}

// A host is recognized by its certificate, even an expired one. Another deployment at its address is not it.
func TestProbeRecognizesOwnHosts(t *testing.T) {
	d := saved(t, time.Now())
	for _, owner := range []*Directory{d, saved(t, time.Now())} {
		b, err := owner.Bundle(owner.Spec.Hosts[0], time.Now().AddDate(-3, 0, 0))
		check(t, err)
		pair, err := tls.X509KeyPair(b.Files[HostCertFile], b.Files[HostCertFile])
		check(t, err)
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		go func() {
			if conn, err := ln.Accept(); err == nil {
				_ = tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert}).Handshake()
				conn.Close()
			}
		}()
		if ours, _ := d.probe(t.Context(), ln.Addr().String()); ours != (owner == d) {
			t.Errorf("own host %t, recognized %t", owner == d, ours)
		}
		ln.Close()
	}
}

// The default for two data hosts must not let one of three acknowledge writes alone.
func TestRebuildOfWitnessLayout(t *testing.T) {
	hosts := func(witness bool) []Host { return []Host{{Name: "a"}, {Name: "b"}, {Name: "c", Witness: witness}} }
	backup := &desired.Export{MasterOptions: map[string]desired.Option{"no-loss-prefer": {Value: "consistency", Default: "safety"}}}
	for _, stored := range []*desired.Export{nil, backup} {
		for _, witness := range []bool{true, false} {
			d := saved(t, time.Now())
			d.Spec.Hosts = hosts(true)
			d.Spec.SentinelSettings = d.Spec.WithLayoutDefaults()
			r, err := d.PlanRebuild(hosts(witness), map[string]*desired.Export{d.Spec.Master: stored}, time.Now())
			check(t, err)
			line := reference.ConsistencyLine(d.Spec.Master)
			inBundle, inSpec := bytes.Contains(r.Bundles[0].Files[SentinelConf], []byte(line)), slices.Contains(d.Spec.SentinelSettings, line)
			if inBundle != witness || inSpec != witness {
				t.Errorf("witness %t: consistency in the bundle: %t, in the directory: %t", witness, inBundle, inSpec)
			}
		}
	}
}

func withData(t *testing.T, packed []byte) *Bundle {
	var archive bytes.Buffer
	check(t, Archive{}.writeTar(&archive, []dataEntry{{dataFile, io.NewSectionReader(bytes.NewReader(packed), 0, int64(len(packed)))}}, time.Now()))
	_, data, err := ReadUpToData(&archive)
	check(t, err)
	return &Bundle{Data: data}
}
