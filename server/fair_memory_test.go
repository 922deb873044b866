package server

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/config"
)

// fairLimits gives the clients of a nearly empty server about 2 MB with maxmemory-clients, so that tests are cheap.
func fairLimits(c *config.Config) {
	c.FairClientLimits, c.MaxMemory, c.MaxMemoryClients = true, 8<<20, 2<<20
}

// derivedLimits leaves the budget to the server: 16 MB, or what the dataset leaves of 20 MB.
func derivedLimits(c *config.Config) { c.FairClientLimits, c.MaxMemory = true, 20<<20 }

func encoded(args ...string) string { return string(resp.AppendCommandString(nil, args...)) }

func bulkOf(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

func (v *virtualServer) namedClient(name string) *wireClient {
	w := v.newClient()
	w.do("CLIENT SETNAME %s", name)
	return w
}

// flood sends the commands in the background until they end, or the connection does.
func (w *wireClient) flood(n int, command func(i int) string) {
	go func() {
		for i := range n {
			if _, err := io.WriteString(w.conn, command(i)); err != nil {
				return
			}
		}
	}()
}

func (w *wireClient) wantCulprit(signal, name string) {
	w.t.Helper()
	for i := range w.infoInt("vedette_signals") {
		line := w.info(fmt.Sprint("vedette_signal_", i))
		if strings.HasPrefix(line, "name="+signal+",") && strings.Contains(line, "persistent=true") && strings.Contains(line, ",client_name="+name+",user=default") {
			return
		}
	}
	w.t.Errorf("no signal %s names %s", signal, name)
}

// An accident would use far more memory than the server has. Each connection of the culprit sends first, and then 400
// times each. It reads nothing more. The bystander sends fromBystander as often.
type accident struct {
	first         string
	each          func(i int) string
	fromBystander func(i int) string
	unnamed       bool // no connection holds the memory
}

func accidents() map[string]accident {
	long := strings.Repeat("x", 50<<10)
	withLong := func(args ...string) func(int) string {
		return func(i int) string { return encoded(append(args[:len(args):len(args)], fmt.Sprint(i, long))...) }
	}
	always := func(text string) func(int) string { return func(int) string { return text } }
	return map[string]accident{
		"unread replies":       {each: always("GET value\r\n")},
		"unread echoes":        {each: withLong("ECHO")},
		"unread transactions":  {each: always("MULTI\r\nGET value\r\nGET value\r\nEXEC\r\n")},
		"unread scripts":       {each: always(encoded("EVAL", "return redis.call('get', 'value')", "0"))},
		"subscriber":           {first: "SUBSCRIBE news\r\n", fromBystander: withLong("PUBLISH", "news")},
		"pattern subscriber":   {first: "PSUBSCRIBE n* ne*\r\n", fromBystander: withLong("PUBLISH", "news")},
		"shard subscriber":     {first: "SSUBSCRIBE news\r\n", fromBystander: withLong("SPUBLISH", "news")},
		"monitor":              {first: "MONITOR\r\n", fromBystander: withLong("EXISTS")},
		"invalidations":        {first: "HELLO 3\r\nCLIENT TRACKING ON BCAST\r\n", fromBystander: func(int) string { return encoded("INCR", long) }},
		"tracked keys":         {first: "CLIENT TRACKING ON\r\n", each: withLong("GET"), unnamed: true},
		"open transaction":     {first: "MULTI\r\n", each: withLong("SET", "k")},
		"many short arguments": {first: "MULTI\r\n", each: always("DEL" + strings.Repeat(" k", 2000) + "\r\n")},
		"watched keys":         {each: withLong("WATCH")},
		"channels":             {each: withLong("SUBSCRIBE")},
		"patterns":             {each: withLong("PSUBSCRIBE")},
		"input while blocked":  {first: "BLPOP nothing 0\r\n", each: withLong("ECHO")},
		"endless request":      {first: "*1000\r\n", each: always(bulkOf(long))},
		"library name":         {first: encoded("CLIENT", "SETINFO", "lib-ver", strings.Repeat(long, 50))},
		"blocked on many keys": {first: encoded(append(append([]string{"BLPOP"}, strings.Fields(strings.Repeat("k ", 20_000))...), "0")...)},
	}
}

// Whatever holds a connection's memory, the bystander's writes succeed, no key is evicted, and the memory is bounded.
func TestAccidentHarmsOnlyItsClient(t *testing.T) {
	for name, a := range accidents() {
		for connections, policy := range map[int]config.MaxMemoryPolicy{1: config.NoEviction, 5: config.AllKeysLRU} {
			t.Run(fmt.Sprint(name, " ", connections), func(t *testing.T) {
				withVirtualServer(t, func(c *config.Config) { fairLimits(c); c.MaxMemoryPolicy = policy }, func(t *testing.T, v *virtualServer) {
					a.happen(t, v, connections)
				})
			})
		}
	}
}

func (a accident) happen(t *testing.T, v *virtualServer, connections int) {
	const rounds, maxBytes = 400, 7 << 20 // the limit, the margin for transfers, and the growth of one buffer
	bystander := v.namedClient("bystander")
	bystander.send(encoded("SET", "value", strings.Repeat("v", 50<<10)))
	bystander.expect("+OK\r\n")
	bystander.do("CONFIG SET maxmemory %d", bystander.infoInt("used_memory")+400<<10)
	for range connections {
		v.namedClient("culprit").flood(rounds, func(i int) string {
			if i == 0 {
				return a.first
			} else if a.each == nil {
				return ""
			}
			return a.each(i)
		})
	}
	for i := range rounds {
		if a.fromBystander != nil {
			bystander.send(a.fromBystander(i))
			bystander.line()
		}
		if i%50 != 0 {
			continue
		}
		time.Sleep(time.Second)
		if got := bystander.do("SET k v"); got != "+OK" {
			t.Fatalf("the bystander's write: %s", got)
		}
		if used := bystander.infoInt("mem_not_counted_for_evict"); used > maxBytes {
			t.Fatalf("clients use %d bytes", used)
		}
	}
	if n := bystander.infoInt("evicted_keys"); n > 0 {
		t.Errorf("%d keys were evicted", n)
	}
	if !a.unnamed {
		bystander.wantCulprit("client-memory", "culprit")
	}
}

// Clients that send a whole pipeline before they read get all replies in order, also after a half-close.
func TestBackpressureNeverDeadlocks(t *testing.T) {
	for seed := range uint64(6) {
		withVirtualServer(t, fairLimits, func(t *testing.T, v *virtualServer) {
			rng, value := rand.New(rand.NewPCG(seed, 0)), strings.Repeat("v", 100<<10)
			w := v.newClient()
			w.send(encoded("SET", "value", value))
			w.expect("+OK\r\n")
			var requests, replies strings.Builder
			for i := range 1000 {
				if rng.IntN(10) > 0 {
					text := strings.Repeat("e", rng.IntN(1000))
					requests.WriteString(encoded("ECHO", text) + "INCRBY n 0\r\n")
					replies.WriteString(bulkOf(text) + ":0\r\n")
				} else {
					requests.WriteString(fmt.Sprintf("GETRANGE value %d -1\r\n", i))
					replies.WriteString(bulkOf(value[i:]))
				}
			}
			w.send(requests.String())
			if seed%2 == 1 {
				if err := w.conn.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Minute)
			if got := v.newClient().info("client_memory_delayed_clients"); got != "1" {
				t.Errorf("seed %d: %s clients are delayed", seed, got)
			}
			w.expect(replies.String())
			if seed%2 == 1 {
				w.expectClosed()
			}
		})
	}
}

// A pipeline of writes takes less memory when it is executed, although its client reads no reply.
func TestBackpressureExecutesWrites(t *testing.T) {
	withVirtualServer(t, fairLimits, func(t *testing.T, v *virtualServer) {
		w, value := v.newClient(), strings.Repeat("v", 100<<10)
		set := encoded("SET", "value", value)
		w.send(set + strings.Repeat("GET value\r\n", 13) + strings.Repeat(set, 100))
		w.expect("+OK\r\n" + strings.Repeat(bulkOf(value), 13) + strings.Repeat("+OK\r\n", 100))
	})
}

// The connections of a pool that together exceed the limit take turns, and none is closed.
func TestLargeTransfersTakeTurns(t *testing.T) {
	value := strings.Repeat("v", 900<<10)
	large := strings.Repeat(value, 3)
	for name, c := range map[string]struct{ request, reply string }{
		"replies":      {"GET value\r\n", bulkOf(value)},
		"transactions": {"MULTI\r\nGET value\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n" + bulkOf(value)},
		"requests":     {encoded("EXISTS", large), ":0\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			withVirtualServer(t, derivedLimits, func(t *testing.T, v *virtualServer) {
				bystander := v.newClient()
				bystander.send(encoded("SET", "value", value))
				bystander.expect("+OK\r\n")
				var pool sync.WaitGroup
				for range 50 {
					w := v.newClient()
					pool.Go(func() {
						_, _ = io.WriteString(w.conn, c.request)
						time.Sleep(time.Second)
						got := make([]byte, len(c.reply))
						if _, err := io.ReadFull(w.br, got); err != nil || string(got) != c.reply {
							t.Errorf("got %.20q, %v", got, err)
						}
					})
				}
				synctest.Wait()
				if got := bystander.do("SET k v"); got != "+OK" {
					t.Errorf("the bystander's write: %s", got)
				}
				pool.Wait()
			})
		})
	}
}

func TestHugeReplyIsRefused(t *testing.T) {
	refusal := "-" + errReplyTooLarge.Error()
	for name, request := range map[string]string{
		"repeated key":   "MGET" + strings.Repeat(" value", 1000),
		"random members": "SRANDMEMBER set -1000",
		"random fields":  "HRANDFIELD hash -1000 WITHVALUES",
		"random scores":  "ZRANDMEMBER zset -1000",
		"script":         `EVAL "local t, v = {}, redis.call('get', 'value') for i = 1, 1000 do t[i] = v end return t" 0`,
	} {
		withVirtualServer(t, fairLimits, func(t *testing.T, v *virtualServer) {
			w, value := v.namedClient("culprit"), strings.Repeat("v", 100<<10)
			w.send(encoded("SET", "value", value) + encoded("SADD", "set", value) + encoded("HSET", "hash", "f", value) + encoded("ZADD", "zset", "1", value))
			w.expect("+OK\r\n:1\r\n:1\r\n:1\r\n")
			if got := w.do("%s", request); !strings.HasPrefix(got, refusal) {
				t.Fatalf("%s: %.100s", name, got)
			}
			w.wantCulprit("client-memory", "culprit")
		})
	}
}

// A transaction whose reads exceed the limit still executes all its writes.
func TestHugeTransactionStaysAtomic(t *testing.T) {
	withVirtualServer(t, derivedLimits, func(t *testing.T, v *virtualServer) {
		w, value := v.newClient(), strings.Repeat("v", 500<<10)
		w.send(encoded("SET", "value", value) + "MULTI\r\n" + strings.Repeat("GET value\r\nINCR n\r\n", 200) + "EXEC\r\n")
		w.expect("+OK\r\n+OK\r\n" + strings.Repeat("+QUEUED\r\n", 400) + "*400\r\n")
		refused := 0
		for i := range 200 {
			if line := w.line(); line == "-"+errReplyTooLarge.Error() {
				refused++
			} else {
				w.expect(value + "\r\n")
			}
			w.expect(fmt.Sprintf(":%d\r\n", i+1))
		}
		if refused < 150 || refused > 170 {
			t.Errorf("%d of 200 reads were refused, although about 35 fit", refused)
		}
	})
}

// One value may fill most of maxmemory, and be read slowly. A write that does not fit fails alone.
func TestOneClientMayUseMostMemory(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.FairClientLimits, c.MaxMemory = true, 40<<20 }, func(t *testing.T, v *virtualServer) {
		w, bystander, value := v.newClient(), v.newClient(), strings.Repeat("v", 30<<20)
		w.send(encoded("SET", "value", value) + "GET value\r\n")
		w.expect("+OK\r\n$31457280\r\n")
		for range 30 {
			time.Sleep(time.Second)
			w.expect(value[:1<<20])
		}
		w.send(encoded("SET", "second", value[:12<<20]))
		w.expect("\r\n-" + writeTooLarge)
		if got := bystander.do("SET k v"); got != "+OK" {
			t.Errorf("the bystander's write: %s", got)
		}
	})
}

// One large message does not cost each subscriber a copy, so those that read it stay connected.
func TestSubscribersShareLargeMessage(t *testing.T) {
	withVirtualServer(t, fairLimits, func(t *testing.T, v *virtualServer) {
		var subscribers []*wireClient
		for range 30 {
			w := v.newClient()
			w.send("SUBSCRIBE c\r\n")
			w.expect("*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")
			subscribers = append(subscribers, w)
		}
		publisher, text := v.newClient(), strings.Repeat("m", 600<<10)
		publisher.send(encoded("PUBLISH", "c", text))
		publisher.expect(":30\r\n")
		time.Sleep(time.Minute)
		subscribers[0].conn.Close()
		for _, w := range subscribers[1:] {
			w.expect("*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n" + bulkOf(text))
		}
		synctest.Wait()
		if used := publisher.infoInt("mem_clients_normal"); used < 30<<10 || used > 100<<10 {
			t.Errorf("idle clients use %d bytes", used)
		}
	})
}

// Turning the directive off ends the backpressure, and restores Redis's accounting.
func TestFairLimitsCanBeDisabled(t *testing.T) {
	withVirtualServer(t, derivedLimits, func(t *testing.T, v *virtualServer) {
		w, admin := v.newClient(), v.newClient()
		w.send(encoded("SET", "value", strings.Repeat("v", 500<<10)) + strings.Repeat("GET value\r\n", 60))
		synctest.Wait()
		admin.do("CONFIG SET fair-client-limits no")
		time.Sleep(2 * time.Second)
		if got := admin.do("SET k v"); got != "-"+resp.ErrOOM.Error() {
			t.Errorf("SET: %s", got)
		}
	})
}
