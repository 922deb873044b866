package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/startup"
)

const (
	// startCheckTimeout bounds the wait for the event loop and the master. A timeout proves nothing.
	startCheckTimeout = 2 * time.Second
	// loginRetryInterval keeps a wrong password from causing a steady stream of failed logins on the master.
	// It exceeds the longest period that package signals takes for a client's retry loop.
	loginRetryInterval = 80 * time.Second
)

// CheckStart returns an error if a server would not start with c. It runs the preparation of [New], and probes
// the files and addresses. It changes no file and accepts no connection, so that server may be running. It does
// not detect ports in use, and reads only the beginning of each data file.
func CheckStart(c *Config) error { return startup.Check(c) }

// startChecker compares the configuration of the next start with the running server. A mere difference is no
// fault, because it may be an edit that awaits a restart. [CheckStart] does the checks that need no running server.
type startChecker struct {
	s       *Server
	scanner startup.Scanner

	// The last login to the master: its address, user and password, and its time and result.
	login    [3]string
	loginAt  time.Time
	loginErr error
}

// runningState is a copy of what startChecker needs from the event loop.
type runningState struct {
	cfg        config.Config
	lastDB     int // the highest database with keys, or -1
	replicated bool
}

func (c *startChecker) check(ctx context.Context, next *config.Config) error {
	c.scanner.Watch(ctx, next, func() {
		c.s.loop.Post(c.s.replaceCorruptFile)
		c.s.signals.RequestStartCheck()
	})
	return cmp.Or(c.compare(ctx, next), c.scanner.Err())
}

func (c *startChecker) compare(ctx context.Context, next *config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, startCheckTimeout)
	defer cancel()
	s, state := c.s, make(chan *runningState, 1)
	s.loop.Post(func() {
		now := &runningState{*s.cfg, s.space.Databases() - 1, !s.cfg.ReplicaOf.IsZero() || len(s.repl.Replicas()) > 0}
		for now.lastDB >= 0 && (s.hasPartialData() || s.space.DB(now.lastDB).Len() == 0) {
			now.lastDB--
		}
		state <- now
	})
	select {
	case now := <-state:
		s.stuck.loadsAOF.Store(hasSameAOF(&now.cfg, next))
		return cmp.Or(frontend.CheckNewPorts(ctx, next.Bind, portsOf(next), portsOf(&now.cfg)), now.checkDataset(next), c.checkLogin(ctx, &now.cfg, next))
	case <-ctx.Done():
		return nil
	}
}

// hasSameAOF reports whether a start with next would load the AOF of a server that runs with now.
func hasSameAOF(now, next *config.Config) bool {
	written, writtenErr := os.Stat(filepath.Join(now.Dir, now.AppendDirname))
	read, readErr := os.Stat(filepath.Join(next.Dir, next.AppendDirname))
	return next.AppendOnly && next.AppendFilename == now.AppendFilename && cmp.Or(writtenErr, readErr) == nil && os.SameFile(written, read)
}

func portsOf(c *config.Config) []int {
	ports := []int{c.Port, c.TLSPort, c.HTTPPort}
	if c.ClusterEnabled {
		ports = append(ports, frontend.BusPort(c.ClusterPort, c.Port, c.TLSPort, c.TLS.Cluster))
	}
	return ports
}

// checkDataset checks that the next start would find the keys, and have their databases.
func (now *runningState) checkDataset(next *config.Config) error {
	written := persistedPaths(&now.cfg)
	if now.lastDB < 0 || len(written) == 0 && !now.replicated {
		return nil
	}
	if now.lastDB >= next.Databases || now.lastDB > 0 && next.ClusterEnabled {
		return fmt.Errorf("database %d has keys, but the databases or cluster-enabled directive on disk excludes it", now.lastDB)
	}
	read := persistedPaths(next)
	if now.replicated || !next.ReplicaOf.IsZero() || len(read) == 0 { // it would resync, or is meant to start empty
		return nil
	}
	for _, path := range append(read, filepath.Join(next.Dir, next.DBFilename)) {
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || slices.Contains(written, path) {
			return nil
		}
	}
	return fmt.Errorf("it would be empty: it has no replica and its keys are in %s, but its configuration on disk points to %s, which does not exist", written[0], read[0])
}

// persistedPaths returns the AOF directory and the RDB file, as far as c enables them.
func persistedPaths(c *config.Config) (paths []string) {
	if c.AppendOnly {
		paths = append(paths, filepath.Join(c.Dir, c.AppendDirname))
	}
	if len(c.SavePoints) > 0 {
		paths = append(paths, filepath.Join(c.Dir, c.DBFilename))
	}
	return paths
}

// checkLogin returns an error if the master of this replica rejects a changed masteruser or masterauth.
func (c *startChecker) checkLogin(ctx context.Context, now, next *config.Config) error {
	samePassword := next.MasterAuth == now.MasterAuth || next.PasswordAt("masterauth").File != "" // a file is reloaded without a restart
	if now.ReplicaOf.IsZero() || next.ReplicaOf != now.ReplicaOf && !next.ClusterEnabled || next.MasterUser == now.MasterUser && samePassword {
		return nil
	}
	// If this server's own password changes to the same one, all servers are being changed together.
	users, err := startup.Users(next)
	if err != nil || next.MasterAuth != "" && isPasswordOf(users, cmp.Or(next.MasterUser, acl.DefaultUser), next.MasterAuth) {
		return nil
	}
	addr := net.JoinHostPort(now.ReplicaOf.Host, strconv.Itoa(now.ReplicaOf.Port))
	if login := [3]string{addr, next.MasterUser, next.MasterAuth}; login != c.login || time.Since(c.loginAt) > loginRetryInterval {
		c.login, c.loginAt, c.loginErr = login, time.Now(), nil
		conn, err := client.Dial(ctx, "tcp", addr, client.Options{Dial: c.s.transport.DialReplication, Username: next.MasterUser, Password: next.MasterAuth})
		if err == nil {
			_, err = conn.Do(ctx, "PING")
			conn.Close()
		}
		if ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) {
			c.loginAt = time.Time{}
		} else if err != nil && (strings.Contains(err.Error(), "WRONGPASS") || strings.Contains(err.Error(), "NOAUTH")) {
			c.loginErr = fmt.Errorf("it could not replicate: the master %s %s", addr, info.StaleMasterAuth)
		}
	}
	return c.loginErr
}

// isPasswordOf is false for a user that accepts any password.
func isPasswordOf(users *acl.Users, name, password string) bool {
	u := users.Authenticate(name, []byte(password))
	return u != nil && u.NeedsPassword()
}
