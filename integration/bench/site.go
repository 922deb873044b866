package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// The hosts of a site, as indexes into its network. The first three each run a data server and a sentinel.
const (
	masterHost = iota // of the initial master
	replicaHost
	otherHost
	applicationHost
)

const (
	serverPort, sentinelPort = "6379", "26379"
	hostProxyPort            = "6380"
	siteTimeout              = time.Minute // for a step that involves no fault
)

func dataHosts() []int { return []int{masterHost, replicaHost, otherHost} }

// site is a deployment on four simulated hosts, each with its own network stack and fsync latency.
type site struct {
	side               string
	dir                string
	network            *sandbox.Network
	latency            *sandbox.Latency // nil without siteSettings.roundTrip
	ips                []string
	servers, sentinels []*child.Process
	proxy              *child.Process // nil if the clients connect directly
	password           string         // of the application
	tls                *tls.Config    // with a client certificate; nil with Redis
	admin              *admin.Deployment
}

// siteSettings are the choices that differ between sites.
type siteSettings struct {
	downAfter  time.Duration // of Redis Sentinel
	aof        bool          // Redis has appendfsync always
	serverArgs []string      // added to the data servers' command lines
	fsync      time.Duration // if not 0, a delay that replaces each fsync
	roundTrip  time.Duration // between any two hosts

	vedetteSentinels, proxy bool // Vedette supervises the Redis servers, and also has a local proxy
}

// startSite starts a site and waits until it could lose its master. The caller must close it.
func (b *bench) startSite(ctx context.Context, side, name string, r siteSettings) (s *site, err error) {
	s = &site{side: side}
	if s.dir, err = os.MkdirTemp(b.dir, name+"-"); err != nil { // short, for the proxy's Unix socket
		return nil, err
	}
	if s.network, err = sandbox.New(applicationHost + 1); err != nil {
		return nil, err
	}
	for i, h := range s.network.Hosts {
		if r.fsync == 0 {
			h.PassFsyncs()
		}
		s.ips = append(s.ips, s.network.NewIP())
		err = errors.Join(err, h.FsyncError(), s.network.SetIP(i, s.ips[i]))
	}
	if s.addFsyncDelay(r.fsync); r.roundTrip > 0 && err == nil {
		s.latency, err = s.network.AddLatency(s.ips, r.roundTrip)
	}
	login := client.Options{Dial: s.network.Hub.Dial}
	access := admin.Access{Master: masterName, Sentinel: login, Node: login, Timeout: 10 * time.Second}
	switch {
	case err != nil:
	case side == vedetteSide:
		err = s.installVedette(ctx, b.vedette, &access)
	default:
		err = s.installRedis(b.redis, r)
	}
	if r.vedetteSentinels {
		s.replaceSentinels(b.vedette, r.proxy)
	}
	for _, p := range s.servers {
		p.Args = append(p.Args, r.serverArgs...)
	}
	if s.admin = admin.Open(access); err == nil {
		err = s.start(ctx)
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *site) addFsyncDelay(d time.Duration) {
	for _, h := range s.network.Hosts {
		h.AddFsyncDelay(d)
	}
}

func (s *site) root(host int) string { return filepath.Join(s.dir, fmt.Sprint("host", host)) }

// installVedette runs vedette init and installs its bundles, so that the binary under measurement defines
// the configuration. It adds the administrator's credentials to access.
func (s *site) installVedette(ctx context.Context, binary string, access *admin.Access) error {
	deploy := filepath.Join(s.dir, "deploy")
	if _, err := s.network.Hub.Run(ctx, "", binary, append([]string{"init", "--dir", deploy}, s.ips[:applicationHost]...)...); err != nil {
		return err
	}
	for i, name := range append(slices.Clone(s.ips[:applicationHost]), "application") {
		bin := filepath.Join(s.root(i), "usr/local/bin") // install copies the binary unless it is there
		if err := errors.Join(os.MkdirAll(bin, 0o755), os.Symlink(binary, filepath.Join(bin, "vedette"))); err != nil {
			return err
		}
		if _, err := s.network.Hosts[i].Run(ctx, "", binary, "install", "--root", s.root(i), "--no-start", filepath.Join(deploy, "bundles", name+".tar")); err != nil {
			return err
		}
	}
	for _, i := range dataHosts() {
		server, sentinel := filepath.Join(s.root(i), "var/lib/vedette"), filepath.Join(s.root(i), "var/lib/vedette-sentinel")
		s.servers = append(s.servers, &child.Process{Program: binary, Dir: server, Args: []string{"server", filepath.Join(server, "server.conf")}})
		s.sentinels = append(s.sentinels, &child.Process{Program: binary, Dir: sentinel, Args: []string{"sentinel", filepath.Join(sentinel, "sentinel.conf")}})
	}
	s.proxy = &child.Process{Program: binary, Dir: s.root(applicationHost), Args: []string{
		"proxy", "--profile", filepath.Join(s.root(applicationHost), "etc/vedette-proxy", masterName, "profile"), "--port", serverPort, "--lend-certificate"}}

	operator := filepath.Join(deploy, "tls/operator.pem")
	secure, err := tlsconfig.ClientConfig(tlsconfig.ClientOptions{Files: tlsconfig.Files{CACert: filepath.Join(deploy, reference.CAFile), Cert: operator, Key: operator}})
	secret := func(name reference.Secret) string {
		text, readErr := os.ReadFile(filepath.Join(deploy, string(name)))
		err = errors.Join(err, readErr)
		return strings.TrimSpace(string(text))
	}
	access.Node.TLS, access.Node.Username = secure, "admin"
	access.Sentinel = access.Node
	access.Node.Password, access.Sentinel.Password = secret(reference.ServerAdmin), secret(reference.SentinelAdmin)
	s.password, s.tls = secret(reference.ServerDefault), secure
	return err
}

// installRedis configures asynchronous replication without TLS or passwords.
func (s *site) installRedis(binary string, r siteSettings) (err error) {
	define := func(host int, role, text string, args ...string) *child.Process {
		dir := filepath.Join(s.root(host), role)
		file := filepath.Join(dir, role+".conf")
		err = errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(file, []byte("protected-mode no\n"+text), 0o600))
		return &child.Process{Program: binary, Dir: dir, Args: append([]string{file}, args...)}
	}
	for _, i := range dataHosts() {
		server := "save \"\"\n"
		if r.aof {
			server += "appendonly yes\nappendfsync always\n"
		}
		if i != masterHost {
			server += fmt.Sprintln("replicaof", s.ips[masterHost], serverPort)
		}
		sentinel := fmt.Sprintln("sentinel monitor", masterName, s.ips[masterHost], serverPort, 2) +
			fmt.Sprintln("sentinel down-after-milliseconds", masterName, r.downAfter.Milliseconds()) +
			fmt.Sprintln("sentinel failover-timeout", masterName, 10_000)
		s.servers, s.sentinels = append(s.servers, define(i, "server", server)), append(s.sentinels, define(i, "sentinel", sentinel, "--sentinel"))
	}
	return err
}

func (s *site) start(ctx context.Context) error {
	// The first full sync would wait for more replicas. Later ones keep the default delay.
	const delay = "repl-diskless-sync-delay"
	var configured resp.Value
	for _, i := range dataHosts() {
		if err := s.network.Hosts[i].Do(s.servers[i].Start); err != nil {
			return err
		}
		err := s.await(ctx, func() (err error) { configured, err = s.server(ctx, i, "CONFIG", "GET", delay); return err })
		if err == nil && i == masterHost {
			_, err = s.server(ctx, i, "CONFIG", "SET", delay, 0)
		}
		if err != nil {
			return err
		}
	}
	if s.side == redisSide { // its sentinels would discover late replicas only after ten seconds
		if err := s.await(ctx, func() error { return s.checkReplicas(ctx, masterHost, 2) }); err != nil {
			return err
		}
	}
	for _, i := range dataHosts() {
		if err := s.network.Hosts[i].Do(s.sentinels[i].Start); err != nil {
			return err
		}
	}
	if err := s.await(ctx, func() error { return s.checkReady(ctx) }); err != nil {
		return err
	}
	if _, err := s.server(ctx, masterHost, "CONFIG", "SET", delay, field(configured, delay)); err != nil || s.proxy == nil {
		return err
	}
	if err := s.network.Hosts[applicationHost].Do(s.proxy.Start); err != nil {
		return err
	}
	c := s.applicationClient()
	defer c.Close()
	return s.await(ctx, func() error { return c.Get(ctx, "").Err() }, redis.Nil)
}

// await polls check until it returns nil or one of the accepted errors.
func (s *site) await(ctx context.Context, check func() error, accepted ...error) error {
	ctx, cancel := context.WithTimeout(ctx, siteTimeout)
	defer cancel()
	return poll(ctx, check, accepted...)
}

// poll is like site.await, but only ctx limits it.
func poll(ctx context.Context, check func() error, accepted ...error) error {
	for {
		err := check()
		if err == nil || slices.Contains(accepted, err) {
			return nil
		}
		if stopped := sleep(ctx, 50*time.Millisecond); stopped != nil {
			return fmt.Errorf("%w: %w", stopped, err)
		}
	}
}

// checkReplicas returns nil if that many replicas are online and, with Vedette, in sync.
func (s *site) checkReplicas(ctx context.Context, master, replicas int) error {
	want := map[string]string{vedetteSide: "copy=in", redisSide: "state=online"}[s.side]
	v, err := s.server(ctx, master, "INFO", "replication")
	if n := strings.Count(v.Text(), want); err == nil && n != replicas {
		return fmt.Errorf("replicas with %s: %d", want, n)
	}
	return err
}

// checkReady returns nil if all sentinels know each other and the healthy initial replica set.
func (s *site) checkReady(ctx context.Context) error {
	want := [][2]string{{"ip", s.ips[masterHost]}, {"flags", "master"}, {"num-slaves", "2"}, {"num-other-sentinels", "2"}}
	if s.side == vedetteSide {
		want = append(want, [2]string{"no-loss-state", "safe"})
	}
	for _, i := range dataHosts() {
		m, err := s.sentinel(ctx, i, "MASTER", masterName)
		for _, f := range want {
			if got := field(m, f[0]); err == nil && got != f[1] {
				err = fmt.Errorf("%s is %q", f[0], got)
			}
		}
		if err == nil {
			_, err = s.sentinel(ctx, i, "CKQUORUM", masterName)
		}
		if err != nil {
			return fmt.Errorf("sentinel %d: %w", i, err)
		}
	}
	return s.checkReplicas(ctx, masterHost, 2)
}

func (s *site) server(ctx context.Context, host int, args ...any) (resp.Value, error) {
	return s.admin.Data(ctx, net.JoinHostPort(s.ips[host], serverPort), args...)
}

func (s *site) sentinelAddr(host int) string { return net.JoinHostPort(s.ips[host], sentinelPort) }

// sentinel sends a subcommand of SENTINEL.
func (s *site) sentinel(ctx context.Context, host int, args ...any) (resp.Value, error) {
	return s.admin.Sentinel(ctx, s.sentinelAddr(host), append([]any{"SENTINEL"}, args...)...)
}

// master returns the master's host, according to the sentinel on otherHost, which no fault stops for long.
func (s *site) master(ctx context.Context) (int, error) {
	m, err := s.sentinel(ctx, otherHost, "MASTER", masterName)
	host := slices.Index(s.ips, field(m, "ip"))
	if err == nil && host < 0 {
		err = fmt.Errorf("unknown master %q", field(m, "ip"))
	}
	return host, err
}

// moveRaftLeader transfers the leadership to a host, and returns as soon as that sentinel has it.
func (s *site) moveRaftLeader(ctx context.Context, host int) error {
	id, err := s.sentinel(ctx, host, "MYID")
	if err != nil {
		return err
	}
	leads := func() bool {
		v, _ := s.admin.Sentinel(ctx, s.sentinelAddr(host), "INFO", "raft")
		return strings.Contains(v.Text(), "raft_leading:1")
	}
	return s.await(ctx, func() error {
		if leads() {
			return nil
		}
		if _, err := s.sentinel(ctx, host, "RAFT", "TRANSFER", id.Text()); leads() {
			return nil
		} else if err != nil {
			return err
		}
		return fmt.Errorf("sentinel %d is not the Raft leader", host)
	})
}

// applicationOptions returns the options of a client of the local proxy: the address and the password.
func (s *site) applicationOptions() *redis.Options {
	return &redis.Options{Addr: net.JoinHostPort(child.Host, serverPort), Password: s.password, Dialer: s.dial}
}

// applicationClient returns a client with default settings. With Redis, it is a failover client.
func (s *site) applicationClient() *redis.Client {
	if s.proxy != nil {
		return redis.NewClient(s.applicationOptions())
	}
	o := &redis.FailoverOptions{MasterName: masterName, Dialer: s.dial}
	for _, i := range dataHosts() {
		o.SentinelAddrs = append(o.SentinelAddrs, s.sentinelAddr(i))
	}
	return redis.NewFailoverClient(o)
}

// dial connects from the application host, with the default timeout of go-redis.
func (s *site) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return s.network.Hosts[applicationHost].Dial(ctx, network, addr)
}

// dialHostProxy opens the application's connection number i to the data hosts' proxy ports, which take turns.
func (s *site) dialHostProxy(ctx context.Context, i int) (*client.Conn, error) {
	addr := net.JoinHostPort(s.ips[i%len(s.sentinels)], hostProxyPort)
	return client.Dial(ctx, "tcp", addr, client.Options{Dial: s.dial, TLS: s.tls, Password: s.password, BufferBytes: idleBufferBytes})
}

// verify counts the errors of a stopped application, and compares its writes with the master's data.
func (s *site) verify(ctx context.Context, a *application, m metrics) error {
	m["errors"], m["lost"], m["duplicates"] = 0, 0, 0
	master, err := s.master(ctx)
	for i := 0; i < len(a.writers) && err == nil; i++ {
		err = a.writers[i].verify(m, func(keys ...any) (resp.Value, error) {
			return s.server(ctx, master, append([]any{"MGET"}, keys...)...)
		})
	}
	return err
}

func (s *site) close() {
	for _, p := range slices.Concat(s.sentinels, s.servers) {
		p.Kill()
	}
	if s.proxy != nil {
		s.proxy.Kill()
	}
	if s.latency != nil {
		s.latency.Close()
	}
	s.admin.Close()
	s.network.Close()
}

// field returns a field of a map reply, or "" if it is missing.
func field(m resp.Value, name string) string {
	f, _ := m.Lookup(name)
	return f.Text()
}
