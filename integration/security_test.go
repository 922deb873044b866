package integration

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// docs/security.md has a table of what an attacker can do. Here he does it, to servers of this test, and
// tries the rest, too.
func TestAttackers(t *testing.T) {
	t.Parallel()
	attacks := map[string]func(v *victim, t *testing.T){
		"no password":                                  (*victim).withoutPassword,
		"a wrong certificate":                          (*victim).withWrongCertificate,
		"a user without rights":                        (*victim).withoutRights,
		"the user of a replica":                        (*victim).asReplica,
		"the right to publish to `__sentinel__:hello`": (*victim).publishingHellos,
	}
	page, err := os.ReadFile("../docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| an attacker with |")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := regexp.MustCompile(`(?m)^\| ([^-|][^|]*) \|`).FindAllStringSubmatch(table, -1)
	if len(rows) != len(attacks) {
		t.Errorf("the table has %d rows, and there are %d attacks", len(rows), len(attacks))
	}
	v := newVictim(t)
	for _, row := range rows {
		attack := attacks[row[1]]
		if attack == nil {
			t.Errorf("nobody tries %q", row[1])
			continue
		}
		t.Run(row[1], func(t *testing.T) { attack(v, t) })
	}
}

// victim is a data server with a password, users and a TLS port.
type victim struct {
	*process
	admin    *peer
	ca       *testca.CA
	tlsPort  int
	commands [][]string // each with as many words as it takes
}

const adminPassword = "of the administrator"

func newVictim(t *testing.T) *victim {
	v := &victim{ca: testca.New(t), tlsPort: freePort(t)}
	cert, key := v.ca.Issue("server", time.Hour)
	v.process = startVedette(t, "--repl-diskless-sync-delay", "0", "--tls-port", strconv.Itoa(v.tlsPort),
		"--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", v.ca.File)
	v.admin = dial(t, v.process)
	for _, c := range v.admin.do("COMMAND").elems {
		name, arity := c.elems[0].text, c.elems[1].text
		n, err := strconv.Atoi(strings.TrimPrefix(arity, "-"))
		if err != nil {
			t.Fatal(err)
		}
		words := []string{name}
		for len(words) < n {
			words = append(words, "x")
		}
		v.commands = append(v.commands, words)
	}
	for _, c := range [][]string{
		{"SET", "app:1", "a secret of the application"},
		{"ACL", "SETUSER", "nobody", "on", ">of nobody"},
		{"ACL", "SETUSER", "replica", "on", ">of replicas", "+psync", "+replconf", "+ping"},
		{"CONFIG", "SET", "requirepass", adminPassword},
	} {
		if r := v.admin.do(c...); r.text != "OK" {
			t.Fatalf("%q: %s", c, r.raw)
		}
	}
	return v
}

// refuses sends every command but those named, and wants an error of one of these kinds from
// each. ERR is for words that are no subcommand.
func (v *victim) refuses(t *testing.T, p *peer, kind string, but ...string) {
	t.Helper()
	tried := 0
	for _, c := range v.commands {
		if strings.Contains(" auth hello quit reset "+strings.Join(but, " ")+" ", " "+c[0]+" ") {
			continue
		}
		tried++
		r := p.do(c...)
		text := strings.TrimPrefix(r.text, "EXECABORT Transaction discarded because of: ")
		if r.kind != '-' || !strings.HasPrefix(text, kind+" ") && !strings.HasPrefix(text, "ERR unknown subcommand") {
			t.Errorf("%q: %s", c, r.raw)
		}
	}
	if tried < 200 {
		t.Errorf("only %d commands tried", tried)
	}
}

func (v *victim) withoutPassword(t *testing.T) {
	p := dial(t, v.process)
	v.refuses(t, p, "NOAUTH")
	if r := p.do("AUTH", "a guess"); !strings.HasPrefix(r.text, "WRONGPASS") {
		t.Error(r.raw)
	}
}

func (v *victim) withWrongCertificate(t *testing.T) {
	attempt := func(ca *testca.CA) (string, error) {
		conf := &tls.Config{InsecureSkipVerify: true}
		if ca != nil {
			pair, err := tls.LoadX509KeyPair(ca.Issue("client", time.Hour))
			if err != nil {
				t.Fatal(err)
			}
			conf.Certificates = []tls.Certificate{pair}
		}
		conn, err := tls.Dial("tcp", "127.0.0.1:"+strconv.Itoa(v.tlsPort), conf)
		if err != nil {
			return "", err
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(patience))
		if _, err := conn.Write([]byte("PING\r\n")); err != nil {
			return "", err
		}
		return bufio.NewReader(conn).ReadString('\n')
	}
	for who, ca := range map[string]*testca.CA{"nobody's": nil, "another authority's": testca.New(t)} {
		if answer, err := attempt(ca); err == nil {
			t.Errorf("with %s certificate he reads %q", who, answer)
		}
	}
	if answer, err := attempt(v.ca); err != nil || !strings.HasPrefix(answer, "-NOAUTH") {
		t.Errorf("with the right one: %q, %v", answer, err)
	}
}

func (v *victim) withoutRights(t *testing.T) {
	p := dial(t, v.process)
	if r := p.do("AUTH", "nobody", "of nobody"); r.text != "OK" {
		t.Fatal(r.raw)
	}
	v.refuses(t, p, "NOPERM")
}

func (v *victim) asReplica(t *testing.T) {
	p := dial(t, v.process)
	if r := p.do("AUTH", "replica", "of replicas"); r.text != "OK" {
		t.Fatal(r.raw)
	}
	v.refuses(t, p, "NOPERM", "psync", "replconf", "ping")
	for _, c := range [][]string{{"REPLCONF", "listening-port", "6666"}, {"REPLCONF", "capa", "eof", "capa", "psync2"}} {
		if r := p.do(c...); r.text != "OK" {
			t.Fatalf("%q: %s", c, r.raw)
		}
	}
	p.send("PSYNC", "?", "-1")
	data := make([]byte, 0, 4096)
	_ = p.c.SetReadDeadline(time.Now().Add(patience))
	for !strings.Contains(string(data), "a secret of the application") {
		b, err := p.br.ReadByte()
		if err != nil {
			t.Fatalf("he reads %q, then %v", data, err)
		}
		data = append(data, b)
	}
	if info := v.admin.do("INFO", "replication").text; !strings.Contains(info, "port=6666") {
		t.Errorf("sentinels do not see him: %s", info)
	}
}

// He says that there is a sentinel at his address, and that it knows a later master.
func (v *victim) publishingHellos(t *testing.T) {
	sentinel := func(master int, lines string) *process {
		dir, port := t.TempDir(), freePort(t)
		file := filepath.Join(dir, "sentinel.conf")
		text := fmt.Sprintf("port %d\nbind 127.0.0.1\ndir %s\nsentinel monitor m 127.0.0.1 %d 2\nsentinel auth-pass m %q\n%s\n",
			port, dir, master, adminPassword, lines)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		p := launch(t, vedette, port, dir, file, "--sentinel")
		p.waitReady()
		return p
	}
	cert, key := v.ca.Issue("sentinel", time.Hour)
	open, closed := sentinel(v.Port, ""), sentinel(v.Port, "sentinel cluster-secret 0123456789abcdef0123456789abcdef")
	certified := sentinel(v.tlsPort, fmt.Sprintf("tls-port %d\ntls-cert-file %s\ntls-key-file %s\ntls-ca-cert-file %s\ntls-replication yes\ntls-cluster yes",
		freePort(t), cert, key, v.ca.File))
	evil := strconv.Itoa(freePort(t))
	master := func(p *process) string {
		r, err := ask(p, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "m")
		if err != nil || len(r.elems) != 2 {
			t.Fatalf("%s, %v", r.raw, err)
		}
		return r.elems[1].text
	}
	eventually(t, func() error {
		v.admin.do("PUBLISH", "__sentinel__:hello", "127.0.0.1,"+evil+","+strings.Repeat("e", 40)+",7,m,127.0.0.1,"+evil+",7")
		why, err := ask(closed, "SENTINEL", "WHY", "m")
		if err != nil || !strings.Contains(why.raw, "127.0.0.1:"+evil+" does not prove the cluster-secret") {
			return fmt.Errorf("the one with a secret does not name him: %s, %v", why.raw, err)
		}
		if raft, err := ask(certified, "INFO", "raft"); err != nil || !strings.Contains(raft.text, "raft_waits:for promises of other sentinels") {
			return fmt.Errorf("the one with a certificate has not heard of him: %s, %v", raft.text, err)
		}
		if master(open) != evil {
			return fmt.Errorf("the one without a secret does not follow him")
		}
		return nil
	})
	for p, port := range map[*process]int{closed: v.Port, certified: v.tlsPort} {
		if now := master(p); now != strconv.Itoa(port) {
			t.Errorf("he has moved the master to port %s", now)
		}
		if others, err := ask(p, "SENTINEL", "SENTINELS", "m"); err != nil || len(others.elems) > 0 {
			t.Errorf("he is one of the sentinels: %s, %v", others.raw, err)
		}
	}
}
