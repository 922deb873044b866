package clients

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// These tests exercise unmodified client libraries: reads, writes, pipelines, transactions, SCAN and
// Pub/Sub. Each starts with an empty database.

func TestGoRedis(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t, "--requirepass", "secret")
	for _, proto := range []int{2, 3} {
		t.Run("resp"+strconv.Itoa(proto), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), harness.WaitTimeout)
			defer cancel()
			c := goredis.NewClient(&goredis.Options{Addr: p.Addr(), Password: "secret", Protocol: proto, ClientName: "test", DB: 1})
			defer c.Close()
			harness.Must(t, c.FlushDB(ctx).Err())
			set := time.Now()
			harness.Must(t, c.Set(ctx, "k", "v", time.Hour).Err())
			harness.Equal(t, c.Get(ctx, "k").Val(), "v")
			if err := c.Get(ctx, "nokey").Err(); !errors.Is(err, goredis.Nil) {
				t.Errorf("missing key: %v", err)
			}
			if ttl := c.TTL(ctx, "k").Val(); ttl > time.Hour || ttl < time.Hour-time.Since(set).Round(time.Second) {
				t.Errorf("TTL %v", ttl)
			}
			cmds, err := c.Pipelined(ctx, func(pipe goredis.Pipeliner) error {
				for i := range 100 {
					pipe.Set(ctx, fmt.Sprint("p", i), i, 0)
				}
				return nil
			})
			harness.Must(t, err)
			harness.Equal(t, len(cmds), 100)
			var n *goredis.IntCmd
			_, err = c.TxPipelined(ctx, func(pipe goredis.Pipeliner) error {
				n = pipe.IncrBy(ctx, "n", 5)
				pipe.Expire(ctx, "n", time.Hour)
				return nil
			})
			harness.Must(t, err)
			harness.Equal(t, n.Val(), 5)
			harness.Must(t, c.Watch(ctx, func(tx *goredis.Tx) error {
				_, err := tx.TxPipelined(ctx, func(pipe goredis.Pipeliner) error { return pipe.Set(ctx, "k", "w", 0).Err() })
				return err
			}, "k"))
			harness.Equal(t, len(scanAll(ctx, t, c)), 102)
			sub := c.Subscribe(ctx, "news")
			defer sub.Close()
			_, err = sub.Receive(ctx)
			harness.Must(t, err)
			harness.Equal(t, c.Publish(ctx, "news", "hello").Val(), 1)
			m, err := sub.ReceiveMessage(ctx)
			harness.Must(t, err)
			harness.Equal(t, m.Payload, "hello")
			info, err := c.ClientInfo(ctx).Result()
			harness.Must(t, err)
			if info.Name != "test" || !strings.HasPrefix(info.LibName, "go-redis(") {
				t.Errorf("CLIENT INFO: name %q, library %q", info.Name, info.LibName)
			}
		})
	}
}

func scanAll(ctx context.Context, t *testing.T, c *goredis.Client) []string {
	t.Helper()
	it := c.Scan(ctx, 0, "*", 10).Iterator()
	keys := slices.Sorted(it.Vals(ctx))
	harness.Must(t, it.Err())
	return keys
}

func TestRueidis(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t)
	ctx, cancel := context.WithTimeout(t.Context(), harness.WaitTimeout)
	defer cancel()
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{p.Addr()}})
	harness.Must(t, err)
	defer c.Close()
	harness.Must(t, c.Do(ctx, c.B().Set().Key("k").Value("v").Ex(time.Minute).Build()).Error())
	v, err := c.Do(ctx, c.B().Get().Key("k").Build()).ToString()
	harness.Must(t, err)
	harness.Equal(t, v, "v")
	for _, r := range c.DoMulti(ctx, c.B().Incr().Key("n").Build(), c.B().Incr().Key("n").Build()) {
		harness.Must(t, r.Error())
	}
	harness.Must(t, c.Dedicated(func(d rueidis.DedicatedClient) error {
		res := d.DoMulti(ctx, d.B().Multi().Build(), d.B().Incr().Key("n").Build(), d.B().Exec().Build())
		got, err := res[2].AsIntSlice()
		harness.Equal(t, fmt.Sprint(got), "[3]")
		return err
	}))
	scan, err := c.Do(ctx, c.B().Scan().Cursor(0).Count(100).Build()).AsScanEntry()
	harness.Must(t, err)
	harness.Equal(t, len(scan.Elements), 2)
	checkClientSideCache(ctx, t, c, p)
	received := make(chan string, 1)
	listening, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		_ = c.Receive(listening, c.B().Subscribe().Channel("news").Build(), func(m rueidis.PubSubMessage) { received <- m.Message })
	}()
	harness.Eventually(t, func() error {
		if n, err := c.Do(ctx, c.B().Publish().Channel("news").Message("hello").Build()).AsInt64(); err != nil || n != 1 {
			return fmt.Errorf("%d receivers, %v", n, err)
		}
		return nil
	})
	harness.Equal(t, <-received, "hello")
}

// checkClientSideCache checks that rueidis serves an unchanged key from its cache and refetches it
// after invalidation.
func checkClientSideCache(ctx context.Context, t *testing.T, c rueidis.Client, p *harness.Process) {
	t.Helper()
	get := func() (value string, cached bool) {
		r := c.DoCache(ctx, c.B().Get().Key("cached").Cache(), time.Minute)
		value, err := r.ToString()
		harness.Must(t, err)
		return value, r.IsCacheHit()
	}
	other := harness.Dial(t, p)
	other.Do("SET", "cached", "1")
	get()
	if v, hit := get(); v != "1" || !hit {
		t.Errorf("the second read is %q, from the cache: %v", v, hit)
	}
	other.Do("SET", "cached", "2")
	harness.Eventually(t, func() error {
		if v, _ := get(); v != "2" {
			return fmt.Errorf("after the change it reads %q", v)
		}
		return nil
	})
}

func TestRedigo(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t)
	c, err := redis.Dial("tcp", p.Addr(), redis.DialReadTimeout(hang.Timeout))
	harness.Must(t, err)
	defer c.Close()
	_, err = c.Do("SET", "k", "v")
	harness.Must(t, err)
	v, err := redis.String(c.Do("GET", "k"))
	harness.Must(t, err)
	harness.Equal(t, v, "v")
	for _, args := range [][]any{{"k"}, {"nokey"}} {
		harness.Must(t, c.Send("GET", args...))
	}
	harness.Must(t, c.Flush())
	v, err = redis.String(c.Receive())
	harness.Must(t, err)
	harness.Equal(t, v, "v")
	if _, err := redis.String(c.Receive()); !errors.Is(err, redis.ErrNil) {
		t.Errorf("missing key: %v", err)
	}
	harness.Must(t, c.Send("MULTI"))
	harness.Must(t, c.Send("INCR", "n"))
	got, err := redis.Ints(c.Do("EXEC"))
	harness.Must(t, err)
	harness.Equal(t, fmt.Sprint(got), "[1]")
	sub := redis.PubSubConn{Conn: c}
	harness.Must(t, sub.PSubscribe("n*"))
	if _, ok := sub.Receive().(redis.Subscription); !ok {
		t.Error("no confirmation")
	}
	harness.Dial(t, p).Do("PUBLISH", "news", "hello")
	if m, ok := sub.Receive().(redis.Message); !ok || string(m.Data) != "hello" || m.Pattern != "n*" {
		t.Errorf("received %v", m)
	}
}

const pythonClient = `
import redis, sys
c = redis.Redis(port=int(sys.argv[1]), decode_responses=True)
c.flushall()
assert c.set('k', 'v', ex=60) and c.get('k') == 'v' and c.get('nokey') is None and 0 < c.ttl('k') <= 60
p = c.pipeline(transaction=False)
for i in range(100): p.set('p%d' % i, i)
assert all(p.execute())
def change(t):
    n = int(t.get('n') or 0)
    t.multi()
    t.set('n', n + 1)
assert c.transaction(change, 'n') == [True] and c.get('n') == '1'
assert len(list(c.scan_iter(count=7))) == 102
s = c.pubsub()
s.subscribe('news'); s.psubscribe('n*')
assert s.get_message(timeout=5)['type'] == 'subscribe' and s.get_message(timeout=5)['type'] == 'psubscribe'
assert c.publish('news', 'hello') == 2
assert s.get_message(timeout=5)['data'] == 'hello' and s.get_message(timeout=5)['pattern'] == 'n*'
i = c.info('everything')
assert i['role'] == 'master' and i['db0']['keys'] == 102
assert c.config_get('maxmemory') == {'maxmemory': '0'}
assert c.client_list()[0]['resp'] == '2' and c.client_id() > 0
c.slowlog_get(); c.memory_usage('k'); c.object('encoding', 'n'); c.time(); c.lastsave(); c.command_count(); c.role()
d = redis.Redis(port=int(sys.argv[1])).dump('n')
assert c.restore('m', 0, d) and c.get('m') == '1'
try:
    c.execute_command('INCR', 'k'); raise SystemExit('INCR of a word works')
except redis.ResponseError as e:
    assert str(e) == 'value is not an integer or out of range'
print('all well')
`

func TestPythonRedis(t *testing.T) {
	harness.Parallel(t)
	runClient(t, harness.StartVedette(t), "/usr/bin/python3", []string{"-c", "import redis"}, []string{"-c", pythonClient})
}

const nodeClient = `
const { createClient } = require('redis');
(async () => {
  const url = 'redis://127.0.0.1:' + process.argv[1];
  const c = createClient({ url });
  await c.connect();
  await c.flushAll();
  await c.set('k', 'v', { EX: 60 });
  const check = (ok, what) => { if (!ok) { console.log(what); process.exit(1); } };
  check(await c.get('k') === 'v' && await c.get('nokey') === null, 'get');
  await Promise.all([...Array(100).keys()].map(i => c.set('p' + i, String(i))));
  const r = await c.multi().incr('n').get('n').exec();
  check(r[0] === 1 && r[1] === '1', 'transaction');
  let n = 0;
  for await (const _ of c.scanIterator()) n++;
  check(n === 102, 'scan');
  const s = c.duplicate();
  await s.connect();
  const heard = new Promise(ok => s.subscribe('news', ok));
  while (await c.publish('news', 'hello') === 0);
  check(await heard === 'hello', 'pubsub');
  await s.quit();
  await c.quit();
  console.log('all well');
})().catch(e => { console.log(e); process.exit(1); });
`

func TestNodeRedis(t *testing.T) {
	harness.Parallel(t)
	runClient(t, harness.StartVedette(t), "node", []string{"-e", "require('redis')"}, []string{"-e", nodeClient})
}

// The search APIs of redis-py and node-redis, and redis-py's other module APIs, work unmodified.
func TestClientLibraryModuleAPIs(t *testing.T) {
	harness.Parallel(t)
	for _, c := range []struct{ program, probe, flag, script string }{
		{"/usr/bin/python3", "import redis.commands.search", "-c", "search.py"},
		{"/usr/bin/python3", "import redis.commands.bf", "-c", "modules.py"},
		{"node", "require('@redis/search')", "-e", "search.js"},
	} {
		t.Run(c.script, func(t *testing.T) {
			text, err := os.ReadFile("testdata/libraries/" + c.script)
			harness.Must(t, err)
			runClient(t, harness.StartVedette(t), c.program, []string{c.flag, c.probe}, []string{c.flag, string(text)})
		})
	}
}

// runClient runs a script that takes the server's port and prints "all well" on success. It skips the
// test if the interpreter, or the library that probe loads, is missing.
func runClient(t *testing.T, p *harness.Process, program string, probe, script []string) {
	t.Helper()
	path := harness.Need(t, program)
	env := append(os.Environ(), "NODE_PATH=/usr/share/nodejs")
	test := exec.Command(path, probe...)
	test.Env = env
	if err := test.Run(); err != nil {
		skip.Missing(t, "the Redis library of "+program)
	}
	_, port, _ := net.SplitHostPort(p.Addr())
	cmd := exec.Command(path, append(script, port)...)
	cmd.Env = env
	if out, err := harness.Output(t, cmd, 3*harness.WaitTimeout); err != nil || !strings.Contains(out, "all well") {
		t.Errorf("%v: %s", err, out)
	}
}
