// Package migration implements `vedette migrate check` and `verify`: [Check] lists what would not carry over between
// Vedette and Redis or Valkey, and [Verify] compares the data of two servers or clusters.
//
// Both only read, and work with any server that has the commands of Redis 6. Neither moves data.
package migration

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Endpoint says how to reach a server.
type Endpoint struct {
	Addr    string
	Client  client.Options
	Timeout time.Duration // applies to the dial and to each reply
}

// server is a connection to one server or sentinel.
type server struct {
	Endpoint
	conn *client.Conn
	db   int               // the selected database
	info map[string]string // as of the last refresh

	listsKeys        bool          // INFO has the Keyspace section
	census           map[int]int64 // see [server.takeCensus]
	mayHaveFieldTTLs bool          // although INFO counts none
}

func connect(ctx context.Context, e Endpoint) (*server, error) {
	dialing, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	conn, err := client.Dial(dialing, "tcp", e.Addr, e.Client)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %s", e.Addr, client.Reason(err))
	}
	s := &server{Endpoint: e, conn: conn}
	if err := s.refresh(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return s, nil
}

// refresh reads INFO.
func (s *server) refresh(ctx context.Context) error {
	v, err := s.do(ctx, "INFO")
	s.listsKeys = HasKeyspace(v.Text())
	if s.info = info.Map(v.Text()); err == nil && s.info["loading"] == "1" {
		return fmt.Errorf("%s is loading its data", s.Addr)
	}
	return err
}

// pipeline sends commands and returns their replies, error replies included.
func (s *server) pipeline(ctx context.Context, commands [][]any) ([]resp.Value, error) {
	timed := func(f func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, s.Timeout)
		defer cancel()
		return f(ctx)
	}
	var err error
	for _, c := range commands {
		err = cmp.Or(err, s.conn.Send(c...))
	}
	err = cmp.Or(err, timed(s.conn.Flush))
	replies := make([]resp.Value, len(commands))
	for i := 0; i < len(replies) && err == nil; i++ {
		err = timed(func(ctx context.Context) (err error) {
			if replies[i], err = s.conn.Receive(ctx); replies[i].Err() != nil {
				return nil
			}
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Addr, err)
	}
	return replies, nil
}

// do sends one command. The error for an error reply wraps a [*resp.Error].
func (s *server) do(ctx context.Context, args ...any) (resp.Value, error) {
	replies, err := s.pipeline(ctx, [][]any{args})
	if err != nil {
		return resp.Value{}, err
	}
	if err := replies[0].Err(); err != nil {
		return resp.Value{}, fmt.Errorf("%s: %v: %w", s.Addr, args[0], err)
	}
	return replies[0], nil
}

func (s *server) selectDB(ctx context.Context, db int) error {
	if s.db == db {
		return nil
	}
	_, err := s.do(ctx, "SELECT", db)
	if err == nil {
		s.db = db
	}
	return err
}

func (s *server) mode() string {
	mode := cmp.Or(s.info["redis_mode"], s.info["server_mode"])
	if mode == "" && s.info["cluster_enabled"] == "1" {
		return "cluster"
	}
	return mode
}

// product returns the server's name and version.
func (s *server) product() (name, version string) {
	for _, name := range []string{vedette, valkey} {
		if v, ok := s.info[name+"_version"]; ok {
			return name, v
		}
	}
	return redis, s.info["redis_version"]
}

// database is a line of INFO keyspace.
type database struct {
	index     int
	keys      int64
	fieldTTLs int64 // hashes with field TTLs
}

func (s *server) databases() (all []database) {
	for _, name := range slices.Sorted(maps.Keys(s.info)) {
		digits, ok := strings.CutPrefix(name, "db")
		if index, err := strconv.Atoi(digits); ok && err == nil {
			p := info.Pairs(s.info[name])
			all = append(all, database{index, info.Int(p["keys"], 0), info.Int(cmp.Or(p["subexpiry"], p["keys_with_volatile_items"]), 0)})
		}
	}
	for _, index := range slices.Sorted(maps.Keys(s.census)) {
		if s.info["db"+strconv.Itoa(index)] == "" {
			all = append(all, database{index: index, keys: s.census[index]})
		}
	}
	return all
}

// Progress is called with the number of keys done, and an estimate of their total.
type Progress func(done, total int64)

// scan calls each with batches of the keys of a database. A key may occur more than once.
func (s *server) scan(ctx context.Context, db int, limit *limiter, each func(keys []string) error) error {
	for cursor := "0"; ; {
		if err := s.selectDB(ctx, db); err != nil {
			return err
		}
		v, err := s.do(ctx, "SCAN", cursor, "COUNT", limit.batch())
		if err != nil {
			return err
		}
		if len(v.Array) != 2 {
			return fmt.Errorf("%s: unexpected reply to SCAN", s.Addr)
		}
		for keys := range slices.Chunk(texts(v.Array[1]), limit.batch()) {
			if err := limit.wait(ctx, len(keys)); err != nil {
				return err
			}
			if err := each(keys); err != nil {
				return err
			}
		}
		if cursor = v.Array[0].Text(); cursor == "0" {
			return nil
		}
	}
}

// limiter is a rate limiter without burst capacity.
type limiter struct {
	perSecond int // 0: unlimited
	next      time.Time
}

// maxBatch is the number of keys in one pipeline.
const maxBatch = 100

// batch returns the batch size: at most 100 ms worth of keys at the configured rate.
func (l *limiter) batch() int {
	if l.perSecond == 0 {
		return maxBatch
	}
	return min(max(l.perSecond/10, 1), maxBatch)
}

func (l *limiter) wait(ctx context.Context, n int) error {
	if l.perSecond == 0 {
		return ctx.Err()
	}
	delay := max(time.Until(l.next), 0)
	l.next = time.Now().Add(delay + time.Duration(n)*time.Second/time.Duration(l.perSecond))
	return sleep(ctx, delay)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func texts(v resp.Value) []string {
	all := make([]string, len(v.Array))
	for i, e := range v.Array {
		all[i] = e.Text()
	}
	return all
}

// fields reads a RESP2 map.
func fields(v resp.Value) map[string]resp.Value {
	m := make(map[string]resp.Value, len(v.Array)/2)
	for i := 0; i+1 < len(v.Array); i += 2 {
		m[v.Array[i].Text()] = v.Array[i+1]
	}
	return m
}

// at returns element i of an array reply, or the zero Value if i is out of range.
func at(v resp.Value, i int) resp.Value {
	if i < 0 || i >= len(v.Array) {
		return resp.Value{}
	}
	return v.Array[i]
}
