package loopback

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tools/child"
)

// Config describes the replica set to start. All binaries must accept redis-server's command line.
type Config struct {
	Dir         string // parent of the per-process directories
	Ports       *child.Ports
	Data        []string      // data server binaries; the first starts as the master
	Sentinels   []string      // sentinel binaries
	Env         []string      // extra environment variables for the sentinels
	Monitor     MonitorConfig // its Port is filled in by Start
	UseProxies  bool          // put each data server behind a [Proxy] and announce that address
	ClientProxy string        // binary that runs `vedette proxy`, or "" for none
	// OnHost, if set, wraps the start of each sentinel. It must call start.
	OnHost func(start func() error) error
}

// MonitorConfig holds the sentinels' settings for monitoring the master.
type MonitorConfig struct {
	Name      string
	Port      int
	Quorum    int
	DownAfter time.Duration
	ExtraConf string // appended to sentinel.conf
}

// Conf returns the contents of a sentinel.conf.
func (w MonitorConfig) Conf(port int, dir string) string {
	return fmt.Sprintf(`port %d
bind %s
dir "%s"
sentinel monitor %s %s %d %d
sentinel down-after-milliseconds %s %d
sentinel failover-timeout %s 10000
%s`, port, child.Host, dir, w.Name, child.Host, w.Port, w.Quorum, w.Name, w.DownAfter.Milliseconds(), w.Name, w.ExtraConf)
}

// Args writes the sentinel.conf of a sentinel to dir, and returns its arguments.
func (w MonitorConfig) Args(port int, dir string) ([]string, error) {
	file := filepath.Join(dir, "sentinel.conf")
	return []string{file, "--sentinel"}, os.WriteFile(file, []byte(w.Conf(port, dir)), 0o600)
}

// DataArgs returns the arguments for a data server without persistence, so that after a crash all its
// data comes from the new master. master is the port to replicate from, or 0.
func DataArgs(port int, dir string, master int) []string {
	args := []string{"--port", strconv.Itoa(port), "--bind", child.Host, "--dir", dir,
		"--save", "", "--appendonly", "no", "--repl-diskless-sync-delay", "0"}
	if master != 0 {
		args = append(args, "--replicaof", child.Host, strconv.Itoa(master))
	}
	return args
}

// Set is a master, its replicas and the sentinels that monitor them.
type Set struct {
	config      Config
	Data        []*child.Process // the first starts as the master
	Sentinels   []*child.Process
	Proxies     []*Proxy       // parallel to Data; nil unless UseProxies is set
	ClientProxy *child.Process // `vedette proxy`; nil unless configured
}

const (
	startTimeout     = time.Minute // for one process, allowing for a busy host
	discoveryTimeout = time.Minute // for the sentinels to discover all nodes
	startTries       = 3           // another process may take a free port before our child binds it
)

// Start starts a replica set and waits until the sentinels have discovered all nodes and could fail
// over. The caller must close it.
func Start(ctx context.Context, c Config) (*Set, error) {
	for try := 1; ; try++ {
		s := &Set{config: c}
		err := s.start(ctx)
		if err == nil {
			return s, nil
		}
		s.Close()
		if try == startTries || !strings.Contains(strings.ToLower(err.Error()), "already in use") {
			return nil, err
		}
	}
}

func (s *Set) start(ctx context.Context) error {
	for i := range s.config.Data {
		if err := s.addData(i); err != nil {
			return err
		}
	}
	for _, p := range s.Data {
		if err := p.Ready(ctx, startTimeout); err != nil {
			return err
		}
	}
	s.config.Monitor.Port = s.port(0)
	for _, program := range s.config.Sentinels {
		if err := s.addSentinel(program); err != nil {
			return err
		}
	}
	for _, p := range s.Sentinels {
		if err := p.Until(ctx, discoveryTimeout, func() error { return s.checkDiscovered(ctx, p) }); err != nil {
			return err
		}
	}
	if s.config.ClientProxy != "" {
		return s.addClientProxy(ctx)
	}
	return nil
}

// newProcess allocates a port and a directory for a process, without starting it.
func (s *Set) newProcess(name, program string, args func(port int, dir string) ([]string, error)) (*child.Process, error) {
	port, err := s.config.Ports.Free()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(s.config.Dir, name+"-")
	if err != nil {
		return nil, err
	}
	p := &child.Process{Program: program, Port: port, Dir: dir}
	if p.Args, err = args(port, dir); err != nil {
		return nil, err
	}
	return p, nil
}

func (s *Set) addData(i int) error {
	p, err := s.newProcess(fmt.Sprintf("data-%d", i+1), s.config.Data[i], func(port int, dir string) ([]string, error) {
		master := 0
		if i > 0 {
			master = s.port(0)
		}
		return DataArgs(port, dir, master), nil
	})
	if err != nil {
		return err
	}
	if s.config.UseProxies {
		port, err := s.config.Ports.Free()
		if err != nil {
			return err
		}
		proxy, err := StartProxy(port, p.Addr())
		if err != nil {
			return err
		}
		s.Proxies = append(s.Proxies, proxy)
		p.Args = append(p.Args, "--replica-announce-ip", child.Host, "--replica-announce-port", strconv.Itoa(port))
	}
	if err := p.Start(); err != nil {
		return err
	}
	s.Data = append(s.Data, p)
	return nil
}

func (s *Set) addSentinel(program string) error {
	p, err := s.newProcess(fmt.Sprintf("sentinel-%d", len(s.Sentinels)+1), program, s.config.Monitor.Args)
	if err != nil {
		return err
	}
	p.Env = s.config.Env
	if s.config.OnHost != nil {
		err = s.config.OnHost(p.Start)
	} else {
		err = p.Start()
	}
	if err != nil {
		return err
	}
	s.Sentinels = append(s.Sentinels, p)
	return nil
}

// addClientProxy starts `vedette proxy`, and waits until it has registered with all sentinels.
func (s *Set) addClientProxy(ctx context.Context) error {
	p, err := s.newProcess("proxy", s.config.ClientProxy, func(port int, _ string) ([]string, error) {
		args := []string{"proxy", "--bind", child.Host, "--port", strconv.Itoa(port), "--master", s.config.Monitor.Name}
		for _, sentinel := range s.Sentinels {
			args = append(args, "--sentinel", sentinel.Addr())
		}
		return args, nil
	})
	if err != nil {
		return err
	}
	// Clear passwords inherited from the user's environment; they belong to another deployment.
	p.Env = []string{"VEDETTE_PASSWORD=", "VEDETTE_DATA_PASSWORD=", "REDISCLI_AUTH="}
	if err := p.Start(); err != nil {
		return err
	}
	s.ClientProxy = p
	registered := func(ctx context.Context, c *client.Conn) error {
		v, err := c.Do(ctx, "SENTINEL", "PROXIES", s.config.Monitor.Name)
		if err == nil && len(v.Array) == 0 {
			err = errors.New("the proxy has not registered yet")
		}
		return err
	}
	for _, sentinel := range s.Sentinels {
		if err := p.Until(ctx, discoveryTimeout, func() error { return withConn(ctx, sentinel, registered) }); err != nil {
			return err
		}
	}
	return nil
}

// port returns the announced port of data server i.
func (s *Set) port(i int) int {
	if s.Proxies != nil {
		return s.Proxies[i].Port
	}
	return s.Data[i].Port
}

// Addr returns the announced address of data server i, which is its proxy's if it has one.
func (s *Set) Addr(i int) string { return (&child.Process{Port: s.port(i)}).Addr() }

// Close kills all processes and waits for them to exit.
func (s *Set) Close() {
	if s.ClientProxy != nil {
		s.ClientProxy.Kill()
	}
	for _, p := range append(s.Sentinels, s.Data...) {
		p.Kill()
	}
	for _, p := range s.Proxies {
		p.Close()
	}
}

// checkDiscovered returns nil once the sentinel has discovered all nodes, sees the data servers as
// healthy, and passes CKQUORUM.
func (s *Set) checkDiscovered(ctx context.Context, sentinel *child.Process) error {
	return withConn(ctx, sentinel, func(ctx context.Context, c *client.Conn) error {
		m, err := c.Do(ctx, "SENTINEL", "MASTER", s.config.Monitor.Name)
		if err != nil {
			return err
		}
		for _, want := range []struct{ field, value string }{
			{"flags", "master"}, {"num-slaves", strconv.Itoa(len(s.Data) - 1)}, {"num-other-sentinels", strconv.Itoa(len(s.Sentinels) - 1)}} {
			if got := field(m, want.field); got != want.value {
				return fmt.Errorf("%s is %s, not yet %s", want.field, got, want.value)
			}
		}
		replicas, err := c.Do(ctx, "SENTINEL", "REPLICAS", s.config.Monitor.Name)
		if err != nil {
			return err
		}
		for _, r := range replicas.Array {
			if field(r, "flags") != "slave" || field(r, "master-link-status") != "ok" {
				return errors.New(field(r, "name") + " is not healthy yet")
			}
		}
		_, err = c.Do(ctx, "SENTINEL", "CKQUORUM", s.config.Monitor.Name)
		return err
	})
}

// queryTimeout bounds a withConn call. A sentinel without a Raft leader takes two seconds to reply.
const queryTimeout = 5 * time.Second

// withConn calls fn with a new connection to p.
func withConn(ctx context.Context, p *child.Process, fn func(context.Context, *client.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	c, err := client.Dial(ctx, "tcp", p.Addr(), client.Options{Name: "vedette-loopback"})
	if err != nil {
		return err
	}
	defer c.Close()
	return fn(ctx, c)
}

// field returns a field of a map reply, or "" if it is missing.
func field(m resp.Value, name string) string {
	f, _ := m.Lookup(name)
	return f.Text()
}
