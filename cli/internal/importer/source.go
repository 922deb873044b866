package importer

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/discovery"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	dialTimeout  = 5 * time.Second
	replyTimeout = 30 * time.Second
	// slowVisit is how long the driver waits for a process of the source before it names it.
	slowVisit = time.Second
	// unreachable is a number of replicas or sentinels that no deployment has.
	unreachable = "1000000"
	// fenceLag is the min-replicas-max-lag of the fence, which 0 would disable.
	fenceLag = "10"
)

// conn is a connection that never reconnects, so all its replies come from one process.
type conn struct {
	*client.Conn
	addr, name string
	stop       func() bool
}

// dial returns a connection that closes when ctx is done.
func dial(ctx context.Context, addr string, o client.Options) (*conn, error) {
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := client.Dial(dialing, "tcp", addr, o)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", addr, err)
	}
	return &conn{c, addr, o.Name, context.AfterFunc(ctx, func() { c.Close() })}, nil
}

func (c *conn) close() { c.stop(); c.Close() }

func (c *conn) do(args ...any) (resp.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), replyTimeout)
	defer cancel()
	v, err := c.Do(ctx, args...)
	if err != nil {
		err = fmt.Errorf("%s: %v: %w", c.addr, args[0], err)
	}
	return v, err
}

// all sends commands up to the first that fails.
func (c *conn) all(commands ...[]any) error {
	for _, args := range commands {
		v, err := c.do(args...)
		if err != nil {
			return err
		}
		for _, e := range v.Array { // of EXEC
			if e.Err() != nil {
				return fmt.Errorf("%s: %w", c.addr, e.Err())
			}
		}
	}
	return nil
}

// fields are those of INFO.
type fields map[string]string

func (c *conn) info() (fields, error) {
	v, err := c.do("INFO")
	return info.Map(v.Text()), err
}

// census is [conn.info] with the Keyspace section, even if the server omits it.
func (c *conn) census() (fields, error) {
	v, err := c.do("INFO")
	f := fields(info.Map(v.Text()))
	if err != nil || migration.HasKeyspace(v.Text()) {
		return f, err
	}
	counts, err := migration.Census(c.do)
	for db, n := range counts {
		f["db"+strconv.Itoa(db)] = fmt.Sprint("keys=", n)
	}
	return f, err
}

// offset returns the replication offset, or -1 if the server omits it.
func (f fields) offset() int64 { return info.Int(f["master_repl_offset"], -1) }

// keys needs the fields of [conn.census], or of the target.
func (f fields) keys() (n int64) {
	for name, value := range f {
		if strings.HasPrefix(name, "db") {
			n += info.Int(info.Pairs(value)["keys"], 0)
		}
	}
	return n
}

// replayErrors changes if a replica fails to execute a command of its master, or may have forgotten that it did.
func (f fields) replayErrors() string { return f["run_id"] + " " + f["unexpected_error_replies"] }

// replicas returns a server's replicas by address. Readers of the stream have no port, and are omitted.
func (f fields) replicas() map[string]map[string]string {
	all := map[string]map[string]string{}
	for i := 0; f["slave"+strconv.Itoa(i)] != ""; i++ {
		if p := info.Pairs(f["slave"+strconv.Itoa(i)]); p["port"] != "0" {
			all[net.JoinHostPort(p["ip"], p["port"])] = p
		}
	}
	return all
}

func (c *conn) setting(name string) (string, error) {
	v, err := c.do("CONFIG", "GET", name)
	return field(v, name), err
}

func field(v resp.Value, name string) string {
	value, _ := v.Lookup(name)
	return value.Text()
}

func addrOf(v resp.Value) string { return net.JoinHostPort(field(v, "ip"), field(v, "port")) }

// sourceMaster returns the address of the source's master.
func (d *Driver) sourceMaster(ctx context.Context, p *Plan) (string, error) {
	if p.MasterName == "" {
		return p.Source, nil
	}
	found := discovery.NewFinder(p.MasterName, p.Sentinels, d.querySentinel).Find(ctx)
	if r := found.Members.Newest(); r != nil {
		return r.Master.Addr, nil
	}
	return "", fmt.Errorf("no sentinel of the source names its master: %w", found.Errors[p.Source])
}

// querySentinel is a [discovery.QueryFunc] for the source.
func (d *Driver) querySentinel(ctx context.Context, addr string, commands ...[]any) (replies []resp.Value, err error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := dial(ctx, addr, d.SourceSentinel)
	if err != nil {
		return nil, err
	}
	defer c.close()
	for _, args := range commands {
		v, err := c.do(args...)
		if err != nil && !isReply(err) {
			return nil, err
		}
		replies = append(replies, v)
	}
	return replies, nil
}

// dialSource connects to the source's master.
func (d *Driver) dialSource(ctx context.Context, p *Plan) (*conn, fields, error) {
	addr, err := d.sourceMaster(ctx, p)
	if err != nil {
		return nil, nil, err
	}
	return d.dialMaster(ctx, addr)
}

// dialMaster connects to a server of the source that must be a master.
func (d *Driver) dialMaster(ctx context.Context, addr string) (*conn, fields, error) {
	c, err := dial(ctx, addr, d.Source)
	if err != nil {
		return nil, nil, err
	}
	f, err := c.census()
	if err == nil && f["role"] == "" {
		err = refusef("the INFO of %s has no role, so it may be a replica", addr)
	} else if err == nil && (f["role"] != "master" || f["loading"] == "1") {
		err = fmt.Errorf("the source %s is a replica, or is loading its data", addr)
	}
	if err != nil {
		c.close()
		return nil, nil, err
	}
	return c, f, nil
}

// Fence lists the source's processes with the settings that they had before the cutover.
type Fence struct {
	Master    string               `json:"master"`             // of the first shard
	Servers   map[string][2]string `json:"servers"`            // min-replicas-to-write and min-replicas-max-lag
	Sentinels map[string]string    `json:"sentinels"`          // quorum
	Volatile  bool                 `json:"volatile,omitempty"` // the servers do not save it
	Shards    int                  `json:"shards,omitempty"`
	Former    []string             `json:"former_masters,omitempty"` // replaced since the cutover
	// TargetServers lets a forced rollback close the target without its sentinels.
	TargetServers []string `json:"target_servers,omitempty"`
}

// surveyFence reads the settings that the fence will change. It keeps those that s.Fence already has.
func (d *Driver) surveyFence(ctx context.Context, s *State, masters shards) (*Fence, error) {
	servers, err := masters.nodeAddrs()
	if err != nil {
		return nil, err
	}
	if !s.Cluster() {
		servers = append(masters.addrs(), slices.Collect(maps.Keys(masters[0].fields.replicas()))...)
	}
	fence := &Fence{Master: masters[0].addr, Servers: map[string][2]string{}, Sentinels: map[string]string{}, Volatile: s.VolatileFence, Shards: len(masters)}
	if s.Fence != nil {
		fence.Servers, fence.Sentinels = maps.Clone(s.Fence.Servers), maps.Clone(s.Fence.Sentinels)
	}
	sentinels := slices.Clone(s.Sentinels)
	for i := 0; i < len(sentinels); i++ {
		err := d.visit(ctx, s, sentinels[i], d.SourceSentinel, func(c *conn) error {
			m, err := c.monitored(s.MasterName)
			if err == nil && s.VedetteSentinels {
				err = checkUnmanaged(c, s.MasterName)
			}
			if err != nil {
				return err
			}
			if _, known := fence.Sentinels[c.addr]; !known && !s.keepsFailingOver() {
				fence.Sentinels[c.addr] = field(m, "quorum")
			}
			for list, into := range map[string]*[]string{"SLAVES": &servers, "SENTINELS": &sentinels} {
				v, err := c.do("SENTINEL", list, s.MasterName)
				if err != nil {
					return err
				}
				for _, e := range v.Array {
					if field(e, "port") != "0" && !slices.Contains(*into, addrOf(e)) {
						*into = append(*into, addrOf(e))
					}
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	for _, addr := range servers {
		err := d.visit(ctx, s, addr, d.Source, func(c *conn) (err error) {
			var settings [2]string
			if settings[0], err = c.setting("min-replicas-to-write"); err == nil {
				settings[1], err = c.setting("min-replicas-max-lag")
			}
			if _, known := fence.Servers[addr]; !known && err == nil {
				fence.Servers[addr] = settings
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return fence, nil
}

// checkUnmanaged returns an error if a sentinel manages a setting of the fence, and so would revert it.
func checkUnmanaged(sentinel *conn, name string) error {
	v, err := sentinel.do("SENTINEL", "DESIRED", name, "GET")
	if admin.IsUnknownCommand(err) {
		return nil
	}
	var managed desired.Summary
	if err == nil {
		err = json.Unmarshal(v.Bytes(), &managed)
	}
	for _, setting := range []string{"min-replicas-to-write", "min-replicas-max-lag"} {
		if _, ok := managed.Settings[setting]; ok {
			return fmt.Errorf("the source's sentinels manage %s, and would lift the fence: run vedette config unset %[1]s on the source", setting)
		}
	}
	return err
}

// visit calls f with a connection to a process of the source, unless the operator has declared it gone.
func (d *Driver) visit(ctx context.Context, s *State, addr string, o client.Options, f func(*conn) error) error {
	if slices.Contains(s.Ignore, addr) {
		return nil
	}
	waiting := new("waiting for " + addr + " of the source")
	defer d.problem.CompareAndSwap(waiting, new(string))
	defer time.AfterFunc(slowVisit, func() { d.problem.Store(waiting) }).Stop()
	c, err := dial(ctx, addr, o)
	if err != nil {
		return fmt.Errorf("%w (if it is permanently gone, pass --ignore %s)", err, addr)
	}
	defer c.close()
	return f(c)
}

// eachServer calls f for the fenced servers, apart from the given ones. A server that fails does not stop it.
func (d *Driver) eachServer(ctx context.Context, s *State, except []string, f func(*conn) error) error {
	addrs := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Fence.Servers)), func(addr string) bool { return slices.Contains(except, addr) })
	return concurrently(addrs, func(addr string) error { return d.visit(ctx, s, addr, d.Source, f) })
}

// eachSentinel is like [Driver.eachServer].
func (d *Driver) eachSentinel(ctx context.Context, s *State, f func(*conn) error) error {
	return concurrently(slices.Sorted(maps.Keys(s.Fence.Sentinels)), func(addr string) error { return d.visit(ctx, s, addr, d.SourceSentinel, f) })
}

// fenceOthers fences all sentinels, and all servers but the given masters.
func (d *Driver) fenceOthers(ctx context.Context, s *State, masters []string) error {
	err := d.eachServer(ctx, s, masters, func(c *conn) error {
		if err := d.claim(ctx, c); err != nil {
			return err
		}
		return setFence(c, s.Fence, true)
	})
	if err != nil {
		return err
	}
	return d.eachSentinel(ctx, s, func(c *conn) error {
		if err := d.claim(ctx, c); err != nil {
			return err
		}
		if _, err := c.do("SENTINEL", "SET", s.MasterName, "quorum", unreachable); err != nil {
			return err
		}
		m, err := c.monitored(s.MasterName)
		if err == nil && (addrOf(m) != s.Fence.Master || strings.Contains(field(m, "flags"), "failover_in_progress")) {
			err = fmt.Errorf("the source's sentinel %s is failing over, or names another master", c.addr)
		}
		return err
	})
}

// setFence applies or lifts a server's fence after the given commands, and saves its configuration file. It is one
// transaction, so no write is accepted under a setting that a restart would undo.
func setFence(c *conn, f *Fence, on bool, first ...[]any) error {
	settings := f.Servers[c.addr]
	if on {
		settings = [2]string{unreachable, fenceLag}
	}
	commands := slices.Concat(first, [][]any{{"CONFIG", "SET", "min-replicas-max-lag", settings[1]},
		{"CONFIG", "SET", "min-replicas-to-write", settings[0]}})
	if !f.Volatile {
		commands = append(commands, []any{"CONFIG", "REWRITE"})
	}
	err := c.all(slices.Concat([][]any{{"MULTI"}}, commands, [][]any{{"EXEC"}})...)
	// Above maxmemory, Redis queues nothing. Only a rollback depends on the transaction: it would overwrite a master
	// that took writes and restarted with its fence.
	if reopens := !on && len(first) > 0; hasPrefix(err, "OOM") && !reopens {
		return c.all(slices.Concat([][]any{{"DISCARD"}}, commands)...)
	}
	return err
}

func isFenced(c *conn) (bool, error) {
	value, err := c.setting("min-replicas-to-write")
	if err == nil && value == "" {
		err = fmt.Errorf("%s does not report min-replicas-to-write", c.addr)
	}
	return value == unreachable, err
}
