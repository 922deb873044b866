package peerconn

import (
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// openPolicy leaves all decisions to the keys.
type openPolicy struct{}

func (openPolicy) AllowsUnauthenticated(string, bool) bool { return true }
func (openPolicy) AcceptsServer(_, _ string) bool          { return true }

func setKeys(t *testing.T, tr *Transport, stored ...string) {
	keys, err := ParseKeys(stored)
	check(t, err)
	tr.cfg.Keys.Store(&keys)
}

func member(server string) Identity {
	return Identity{Cluster: "c", Server: server, Key: []byte("key")}
}

// newPair returns a transport whose connections reach that of the member b, which discards what Raft streams carry.
func newPair(t *testing.T, ours, theirs []string) *Transport {
	network := memnet.New(1)
	create := func(stored []string) *Transport {
		tr := New(Config{Keys: new(Keyring), Policy: openPolicy{}, RandomHex: func(int) string { return rand.Text() },
			Options: func() client.Options { return client.Options{Dial: network.Host("10.0.0.1").Dial} }})
		setKeys(t, tr, stored...)
		return tr
	}
	ln, err := network.Host("10.0.0.2").Listen(":1")
	check(t, err)
	t.Cleanup(network.Host("10.0.0.2").Kill)
	acceptor := create(theirs)
	go func() {
		for conn, err := ln.Accept(); err == nil; {
			v, readErr := resp.NewReader(conn, resp.DefaultReaderLimits()).Read()
			if readErr != nil {
				return
			}
			var args [][]byte
			for _, arg := range v.Array[2:] {
				args = append(args, arg.Bytes())
			}
			if string(args[0]) == SubProve {
				conn, err = acceptor.HandleProof(t.Context(), conn, args, nil)
			} else if stream, err := acceptor.Accept(conn, args, nil, member("b")); err != nil {
				fmt.Fprintf(conn, "-ERR %v\r\n", err)
			} else {
				_, _ = io.Copy(io.Discard, stream)
			}
		}
	}()
	return create(ours)
}

// Opening a Raft stream requires a common cluster-secret, and the correct cluster key, cluster ID and server ID.
func TestRaftStreamRequiresMembership(t *testing.T) {
	for name, c := range map[string]struct {
		self         Identity
		to           string
		ours, theirs []string
		want         error
	}{
		"member":          {self: member("a"), to: "b"},
		"another cluster": {self: Identity{"x", "a", []byte("key")}, to: "b", want: ErrNotMember},
		"another server":  {self: member("a"), to: "a", want: ErrNotMember},
		"another key":     {self: Identity{"c", "a", []byte("guess")}, to: "b", want: ErrWrongProof},
		"previous secret": {member("a"), "b", []string{"02", "01"}, []string{"01"}, nil},
		"another secret":  {member("a"), "b", []string{"02"}, []string{"01"}, ErrUnauthenticated},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, err := newPair(t, c.ours, c.theirs).Connect(t.Context(), c.self, c.to, "10.0.0.2:1")
			if !strings.HasSuffix(fmt.Sprint(err), fmt.Sprint(c.want)) {
				t.Errorf("%s: %v, want %v", name, err, c.want)
			}
		})
	}
}

func TestStreamEndsWithItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newPair(t, []string{"01"}, []string{"01"})
		stream, err := tr.Connect(t.Context(), member("a"), "b", "10.0.0.2:1")
		check(t, err)
		for _, keys := range [][]string{{"02", "01"}, {"02"}} {
			setKeys(t, tr, keys...)
			tr.CloseRetired()
			if _, err := stream.Write([]byte("rpc")); (err == nil) != slices.Contains(keys, "01") {
				t.Errorf("with the keys %v: %v", keys, err)
			}
		}
	})
}

func TestSignatureCoversEveryArgument(t *testing.T) {
	var args [6][]byte
	for i, arg := range member("a").SignRequest(SubAsk, "b", "kind", []byte("body"))[2:] {
		args[i] = fmt.Appendf(nil, "%s", arg)
	}
	if kind, body, err := member("b").VerifyRequest(args); kind != "kind" || string(body) != "body" {
		t.Fatal(kind, body, err)
	}
	for i := range args {
		altered := args
		altered[i] = []byte("x")
		if _, _, err := member("b").VerifyRequest(altered); err == nil {
			t.Errorf("argument %d is not verified", i)
		}
	}
}
