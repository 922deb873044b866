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

// Config says which set to start. Programs take the command line of redis-server.
type Config struct {
	Dir       string // each process gets a folder in it
	Ports     *child.Ports
	Data      []string // the programs of the data servers; the first starts as the master
	Sentinels []string // the programs of the sentinels
	Env       []string // of the sentinels, on top of ours
	Watch     Watch    // but for the port
	Doors     bool     // each data server is behind a [Door], and known by its address alone
	// OnHost, if set, is given the function that starts a sentinel, and calls it.
	OnHost func(start func() error) error
}

// Watch is what the sentinels are told of the master.
type Watch struct {
	Name      string
	Port      int
	Quorum    int
	DownAfter time.Duration
	More      string // further lines of sentinel.conf
}

// Conf is the sentinel.conf of a sentinel.
func (w Watch) Conf(port int, dir string) string {
	return fmt.Sprintf(`port %d
bind %s
dir "%s"
sentinel monitor %s %s %d %d
sentinel down-after-milliseconds %s %d
sentinel failover-timeout %s 10000
%s`, port, child.Host, dir, w.Name, child.Host, w.Port, w.Quorum, w.Name, w.DownAfter.Milliseconds(), w.Name, w.More)
}

// Args writes the sentinel.conf of a sentinel to dir, and returns its arguments.
func (w Watch) Args(port int, dir string) ([]string, error) {
	file := filepath.Join(dir, "sentinel.conf")
	return []string{file, "--sentinel"}, os.WriteFile(file, []byte(w.Conf(port, dir)), 0o600)
}

// DataArgs have a data server keep nothing on disk: all that it has after a crash came from the
// new master. master is the port of its master, 0 if it is one.
func DataArgs(port int, dir string, master int) []string {
	args := []string{"--port", strconv.Itoa(port), "--bind", child.Host, "--dir", dir,
		"--save", "", "--appendonly", "no", "--repl-diskless-sync-delay", "0"}
	if master != 0 {
		args = append(args, "--replicaof", child.Host, strconv.Itoa(master))
	}
	return args
}

// Set is a master, its replicas and the sentinels that watch them.
type Set struct {
	config    Config
	Data      []*child.Process // the first starts as the master
	Sentinels []*child.Process
	Doors     []*Door // in front of Data, if there are any
}

const (
	startLimit = time.Minute // a process on a machine that is busy
	formLimit  = time.Minute // until all sentinels know everybody
	startTries = 3           // as somebody may take a port before our process does
)

// Start returns once the sentinels know everybody and would replace the master. End the set at
// the end.
func Start(ctx context.Context, c Config) (*Set, error) {
	for try := 1; ; try++ {
		s := &Set{config: c}
		err := s.start(ctx)
		if err == nil {
			return s, nil
		}
		s.End()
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
		if err := p.Ready(ctx, startLimit); err != nil {
			return err
		}
	}
	s.config.Watch.Port = s.port(0)
	for _, program := range s.config.Sentinels {
		if err := s.addSentinel(program); err != nil {
			return err
		}
	}
	for _, p := range s.Sentinels {
		if err := p.Until(ctx, formLimit, func() error { return s.known(ctx, p) }); err != nil {
			return err
		}
	}
	return nil
}

// add starts a process in a folder of its own.
func (s *Set) add(name, program string, args func(port int, dir string) ([]string, error)) (*child.Process, error) {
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
	p, err := s.add(fmt.Sprintf("data-%d", i+1), s.config.Data[i], func(port int, dir string) ([]string, error) {
		master := 0
		if i > 0 {
			master = s.port(0)
		}
		return DataArgs(port, dir, master), nil
	})
	if err != nil {
		return err
	}
	if s.config.Doors {
		port, err := s.config.Ports.Free()
		if err != nil {
			return err
		}
		door, err := OpenDoor(port, p.Addr())
		if err != nil {
			return err
		}
		s.Doors = append(s.Doors, door)
		p.Args = append(p.Args, "--replica-announce-ip", child.Host, "--replica-announce-port", strconv.Itoa(port))
	}
	if err := p.Start(); err != nil {
		return err
	}
	s.Data = append(s.Data, p)
	return nil
}

func (s *Set) addSentinel(program string) error {
	p, err := s.add(fmt.Sprintf("sentinel-%d", len(s.Sentinels)+1), program, s.config.Watch.Args)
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

// port is where everybody finds a data server.
func (s *Set) port(i int) int {
	if s.Doors != nil {
		return s.Doors[i].Port
	}
	return s.Data[i].Port
}

// Addr is where everybody finds a data server: behind a door, that is the door's address.
func (s *Set) Addr(i int) string { return (&child.Process{Port: s.port(i)}).Addr() }

// End kills all processes, and waits until they are gone.
func (s *Set) End() {
	for _, p := range append(s.Sentinels, s.Data...) {
		p.Kill()
	}
	for _, d := range s.Doors {
		d.Close()
	}
}

// known is nil once a sentinel knows everybody, finds nothing wrong with them, and has a majority
// with which it would replace the master.
func (s *Set) known(ctx context.Context, sentinel *child.Process) error {
	return talk(ctx, sentinel, func(ctx context.Context, c *client.Conn) error {
		m, err := c.Do(ctx, "SENTINEL", "MASTER", s.config.Watch.Name)
		if err != nil {
			return err
		}
		for _, want := range []struct{ field, value string }{
			{"flags", "master"}, {"num-slaves", strconv.Itoa(len(s.Data) - 1)}, {"num-other-sentinels", strconv.Itoa(len(s.Sentinels) - 1)}} {
			if is := field(m, want.field); is != want.value {
				return fmt.Errorf("%s is %s, not yet %s", want.field, is, want.value)
			}
		}
		replicas, err := c.Do(ctx, "SENTINEL", "REPLICAS", s.config.Watch.Name)
		if err != nil {
			return err
		}
		for _, r := range replicas.Array {
			if field(r, "flags") != "slave" || field(r, "master-link-status") != "ok" {
				return errors.New(field(r, "name") + " is not in order yet")
			}
		}
		_, err = c.Do(ctx, "SENTINEL", "CKQUORUM", s.config.Watch.Name)
		return err
	})
}

// askPatience bounds one question. Those who have lost their leader take two seconds.
const askPatience = 5 * time.Second

// talk has a conversation with a process on a connection of its own.
func talk(ctx context.Context, p *child.Process, say func(context.Context, *client.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, askPatience)
	defer cancel()
	c, err := client.Dial(ctx, "tcp", p.Addr(), client.Options{Name: "vedette-loopback"})
	if err != nil {
		return err
	}
	defer c.Close()
	return say(ctx, c)
}

// field is one field of a map, "" if it is missing.
func field(m resp.Value, name string) string {
	f, _ := m.Lookup(name)
	return f.Text()
}
