package migrate_test

import (
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/internal/servertest"
)

// migrate is the start of a MIGRATE command addressed to the test's target server.
const migrate = "MIGRATE 10.0.0.2 6379 "

// pair is two servers on an in-memory network. The source starts with a=1 and b=2.
type pair struct {
	source, target *servertest.Server
	network        *memnet.Network
}

// withPair runs test in virtual time.
func withPair(t *testing.T, test func(*testing.T, pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := pair{network: memnet.New(1)}
		p.source = servertest.StartOn(t, p.network.Host("10.0.0.1"), nil)
		p.target = servertest.StartOn(t, p.network.Host("10.0.0.2"), nil)
		p.source.Want("MSET a 1 b 2", "OK")
		test(t, p)
	})
}

// A key is deleted from the source only if the target accepted it.
func TestMigrateOptionsAndErrors(t *testing.T) {
	const rejected = "ERR Target instance replied with error: "
	for _, tt := range []struct {
		name           string
		setup          string // command for the target
		args, reply    string
		source, target string // MGET a b afterward
	}{
		{"one key", "PING", "a 0 0", "OK", `[nil "2"]`, `["1" nil]`},
		{"KEYS", "PING", `"" 0 0 KEYS a missing b`, "OK", `[nil nil]`, `["1" "2"]`},
		{"COPY", "PING", "a 0 0 COPY", "OK", `["1" "2"]`, `["1" nil]`},
		{"REPLACE", "SET a 9", "a 0 0 REPLACE", "OK", `[nil "2"]`, `["1" nil]`},
		{"database", "SELECT 3", "a 3 0", "OK", `[nil "2"]`, `["1" nil]`},
		{"AUTH", "CONFIG SET requirepass p", "a 0 0 AUTH p", "OK", `[nil "2"]`, `["1" nil]`},
		{"AUTH2", "ACL SETUSER u on >p ~* +@all", "a 0 0 AUTH2 u p", "OK", `[nil "2"]`, `["1" nil]`},
		{"wrong password", "CONFIG SET requirepass p", "a 0 0 AUTH q", rejected + "WRONGPASS", `["1" "2"]`, `[nil nil]`},
		{"one key exists", "SET a 9", `"" 0 0 KEYS a b`, rejected + "BUSYKEY", `["1" nil]`, `["9" "2"]`},
		{"missing key", "PING", "missing 0 0", "NOKEY", `["1" "2"]`, `[nil nil]`},
		{"key and KEYS", "PING", "a 0 0 KEYS b", "ERR When using MIGRATE KEYS", `["1" "2"]`, `[nil nil]`},
		{"incomplete AUTH2", "PING", "a 0 0 AUTH2 u", "ERR syntax error", `["1" "2"]`, `[nil nil]`},
		{"invalid timeout", "PING", "a 0 x", "ERR value is not an integer", `["1" "2"]`, `[nil nil]`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withPair(t, func(t *testing.T, p pair) {
				p.target.Do(tt.setup)
				if got := redistest.Ask(t, p.source.Conn.Do, migrate+tt.args); !strings.Contains(got, tt.reply) {
					t.Errorf("reply = %q, want %q", got, tt.reply)
				}
				if got := redistest.Ask(t, p.source.Conn.Do, "MGET a b"); got != tt.source {
					t.Errorf("source has %s, want %s", got, tt.source)
				}
				if got := redistest.Ask(t, p.target.Conn.Do, "MGET a b"); got != tt.target {
					t.Errorf("target has %s, want %s", got, tt.target)
				}
			})
		})
	}
}

func TestMigratePreservesTTLs(t *testing.T) {
	withPair(t, func(_ *testing.T, p pair) {
		p.source.Want("HSETEX h EX 50 FIELDS 1 f v", "1")
		p.source.Want("EXPIRE h 100", "1")
		p.source.Want(migrate+"h 0 0", "OK")
		p.target.Want("TTL h", "100")
		p.target.Want("HTTL h FIELDS 1 f", "[50]")
	})
}

func TestMigrateValueLargerThanChunk(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		value := strings.Repeat("0123456789", 20_000)
		p.source.Want("CONFIG SET rdbcompression no", "OK")
		p.source.Do("SET a", value)
		p.source.Want(migrate+"a 0 0", "OK")
		if p.target.Do("GET a") != value {
			t.Error("the target has a different value")
		}
	})
}

func TestTimeoutKeepsKeyAndResumesWrites(t *testing.T) {
	withPair(t, func(_ *testing.T, p pair) {
		p.source.Want(migrate+"a 0 0", "OK")
		p.network.Cut("10.0.0.1", "10.0.0.2")
		p.source.Want(migrate+"b 0 100", "IOERR error or timeout reading to target instance")
		p.source.Want(migrate+"b 0 100", "IOERR error or timeout connecting to the client")
		p.source.Want("INCR b", "3")
	})
}

// A write during MIGRATE waits for it. Otherwise the final deletion would discard the write.
func TestWritesWaitForMigration(t *testing.T) {
	withPair(t, func(_ *testing.T, p pair) {
		other := p.source.NewClient()
		p.target.Want("CLIENT PAUSE 500 WRITE", "OK")
		var wg sync.WaitGroup
		wg.Go(func() { p.source.Want(migrate+"a 0 5000", "OK") })
		synctest.Wait()
		other.Want("GET a", "1")
		other.Want("SET a new", "OK")
		wg.Wait()
		other.Want("GET a", "new")
		p.target.Want("GET a", "1")
	})
}

func TestClosedConnectionIsRetried(t *testing.T) {
	withPair(t, func(_ *testing.T, p pair) {
		p.source.Want(migrate+"a 0 0", "OK")
		p.target.Want("CLIENT KILL TYPE normal", "1")
		p.source.Want(migrate+"b 0 0", "OK")
		p.target.Want("MGET a b", "[1 2]")
	})
}

func TestIdleConnectionIsClosed(t *testing.T) {
	withPair(t, func(t *testing.T, p pair) {
		p.source.Want(migrate+"a 0 0", "OK")
		for _, want := range []string{"1", "0"} {
			time.Sleep(6 * time.Second) // virtual time
			if got := p.source.Info("migrate_cached_sockets"); got != want {
				t.Errorf("migrate_cached_sockets = %s, want %s", got, want)
			}
		}
	})
}

// MIGRATE caches its connection and reports it in INFO.
func TestMigrateKeepsItsConnection(t *testing.T) {
	from, to := servertest.Start(t, nil), servertest.Start(t, nil)
	host, port, _ := net.SplitHostPort(to.Addr)
	for _, key := range []string{"a", "b"} {
		from.Want("SET "+key+" 1", "OK")
		from.Want("MIGRATE "+host+" "+port+" "+key+" 0 60000", "OK")
	}
	to.Want("DBSIZE", "2")
	if got := from.Info("migrate_cached_sockets"); got != "1" {
		t.Errorf("migrate_cached_sockets:%s", got)
	}
}
