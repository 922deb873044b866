package daemon

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/sentinel"
	"github.com/vedette-ha/vedette/server"
)

type sentinelPlan struct {
	conf  *sentinel.Conf
	plain *server.Config // all directives except "sentinel" and "user", parsed as in redis.conf
	// relativeDir is set if scripts were looked up from the working directory.
	relativeDir bool
}

func loadSentinelPlan(file string, ds []conf.Directive) (plan, error) {
	c, err := sentinel.NewConf(fscheck.Abs(file), ds)
	if err != nil {
		return nil, err
	}
	plain, err := server.LoadConfig(file, slices.DeleteFunc(slices.Clone(c.Plain), func(d conf.Directive) bool { return d.Name == "user" }))
	if err != nil {
		return nil, err
	}
	s := sentinelPlan{c, plain, !filepath.IsAbs(c.Config.Dir)}
	c.Config.Dir = plain.Dir
	c.Config.UnixSocket, c.Config.UnixSocketPerm = plain.UnixSocket, os.FileMode(plain.UnixSocketPerm)
	c.Config.IdleTimeout = time.Duration(plain.Timeout) * time.Second
	c.Config.Renamed = plain.RenamedCommands
	c.Config.Certificates = plain.TLS.Cluster && plain.TLS.Replication
	return s, nil
}

func (s sentinelPlan) settings() settings {
	settings := processSettings(s.plain)
	settings.ports = []int{s.conf.Config.Port, s.plain.TLSPort}
	return settings
}

// identity loads the certificates. It returns nil if nothing uses TLS.
func (s sentinelPlan) identity() (*tlsconfig.Identity, error) {
	if s.plain.TLSPort == 0 && !s.plain.TLS.Replication {
		return nil, nil
	}
	return s.plain.SentinelIdentity()
}

func (s sentinelPlan) check() error {
	id, err := s.identity()
	if err != nil {
		return err
	}
	return cmp.Or(sentinel.CheckStart(s.conf.Config), id.CheckUsable(s.plain.TLS.Replication))
}

func (s sentinelPlan) compare(ctx context.Context, p *process) error {
	next := s.conf.Config
	if s.relativeDir {
		next.MissingScripts = nil // the running process has left the directory in which a start begins
	}
	return p.sentinelCheck.Run(ctx, &next)
}

func (s sentinelPlan) start(ctx context.Context, p *process, ready func()) (node, error) {
	c, plain := s.conf, s.plain
	p.logBanner('X', "sentinel", c.Config.Port, plain, sentinel.PlainDirectives()...)
	c.NameIdle(&p.log.Logger)
	p.setTitle(plain, c.Config.Port, "[sentinel]")
	o := sentinel.Options{Config: c.Config, Version: p.env.Version, Log: p.log.Logger,
		Ready:       ready,
		Turn:        p.notifier.Beat,
		SetLogLevel: p.log.SetLevel,
		StoreDelay:  storeDelay(os.Getenv(storeDelayEnv))}
	id, err := s.identity()
	if err != nil {
		return nil, err
	}
	if id != nil {
		id.Tell(&p.log.Logger, nil)
		if plain.TLSPort == 0 {
			p.log.Warn().Msg("tls-replication is on but tls-port is not set: peers that use tls-replication cannot connect to this sentinel")
		}
		o.Greet = id.Greet
		if plain.TLS.Replication {
			o.Dial = new(tlsconfig.Pacer).Dialer(dialTLSTransport, id.ClientConfig)
			o.Secure = func(dial client.DialFunc) client.DialFunc {
				return new(tlsconfig.Pacer).Dialer(netpoll.TLSTransportDialer(dial, false), id.ClientConfig)
			}
		}
		o.CertificateExpires = id.Expires
		go reloadCertificates(ctx, id, &p.log.Logger)
	}
	if c.RewriteConfig {
		o.Rewrite = c.Rewrite
	}
	return sentinel.New(o)
}

// storeDelayEnv is an environment variable that adds a delay, such as 10ms, to each Raft store write.
// Benchmarks use it to simulate a slow disk.
const storeDelayEnv = "VEDETTE_TEST_STORE_DELAY"

// storeDelay parses the value of storeDelayEnv. It returns 0 for an invalid duration.
func storeDelay(value string) time.Duration {
	d, _ := time.ParseDuration(value)
	return max(d, 0)
}
