package server

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/config"
)

// faulty is a server whose log panics, as an interpreter with a mistake would.
type faulty struct{ scriptHost }

func (faulty) Log(int, string) { panic("a mistake") }

// A fault of the interpreter costs the call. What the script wrote before stays, and replicas
// get it in one piece.
func TestFaultOfTheInterpreter(t *testing.T) {
	hostile(t, unchanged, func(t *testing.T, v *virtual) {
		replica, client := v.wire(), v.wire()
		replica.follow()
		ready := make(chan bool)
		v.s.loop.Post(func() { v.s.code.Engine.Host = faulty{scriptHost{v.s}}; close(ready) })
		<-ready
		for i := range 2 {
			got := client.ask(`EVAL "redis.call('incr','a') redis.call('incr','b') redis.log(3,'') redis.call('incr','c')" 0`)
			if !strings.HasPrefix(got, "-ERR The script met a fault") {
				t.Errorf("the script answers %q", got)
			}
			if got := client.ask("EXISTS a b c"); got != ":2" {
				t.Errorf("%s keys are there", got)
			}
			for _, want := range []string{"MULTI", "SELECT 0", "INCR a", "INCR b", "EXEC"} {
				if i > 0 && want == "SELECT 0" {
					continue
				}
				if got := replica.next(); !strings.EqualFold(got, want) {
					t.Errorf("told %q, want %q", got, want)
				}
			}
		}
		if n := client.info("contained_faults"); n != "2" {
			t.Errorf("%s faults are counted", n)
		}
	})
}

// A script that has written goes on when its only replica leaves.
func TestReplicasAreCountedBeforeTheFirstWrite(t *testing.T) {
	hostile(t, func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }, func(t *testing.T, v *virtual) {
		client := v.wire()
		client.ask("SET before 1")
		script := `EVAL "redis.call('set','a',1) redis.call('config','set','min-replicas-to-write',1) return redis.call('set','b',1)" 0`
		client.ask("DEBUG SET-DISABLE-DENY-SCRIPTS 1")
		if got := client.ask("%s", script); got != "+OK" {
			t.Errorf("the second write answers %q", got)
		}
		if got := client.ask("%s", script); !strings.HasPrefix(got, "-NOREPLICAS") {
			t.Errorf("the next script answers %q", got)
		}
	})
}

// The work on many libraries, together, is no script that runs for too long: nobody could end it.
func TestManyLibrariesAreNoBusyScript(t *testing.T) {
	hostile(t, unchanged, func(t *testing.T, v *virtual) {
		time.Sleep(time.Minute)
		client := v.wire()
		for range 3000 {
			if got := client.ask(`FUNCTION LOAD "#!lua name=l\nlocal x=1 +"`); !strings.HasPrefix(got, "-ERR Error compiling function") {
				t.Fatalf("FUNCTION LOAD answers %q", got)
			}
		}
	})
}

// DEBUG SET-DISABLE-DENY-SCRIPTS opens what harms nobody within a script, and nothing else.
func TestScriptsMayCallMore(t *testing.T) {
	hostile(t, func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }, func(t *testing.T, v *virtual) {
		client := v.wire()
		const refused = "-ERR This Redis command is not allowed from script"
		for _, c := range [][2]string{
			{"'debug','sleep',0", "+OK"}, {"'client','setname','x'", "+OK"}, {"'config','set','hz',20", "+OK"},
			{"'debug','reload'", refused}, {"'client','reply','off'", refused}, {"'save'", refused},
		} {
			script := `EVAL "return redis.call(` + c[0] + `)" 0`
			client.ask("DEBUG SET-DISABLE-DENY-SCRIPTS 0")
			if got := client.ask("%s", script); !strings.HasPrefix(got, refused) {
				t.Errorf("%s answers %q", c[0], got)
			}
			client.ask("DEBUG SET-DISABLE-DENY-SCRIPTS 1")
			if got := client.ask("%s", script); !strings.HasPrefix(got, c[1]) {
				t.Errorf("%s answers %q with the switch on", c[0], got)
			}
		}
	})
}

// Time stands still within a script or transaction, and sets are sorted for scripts.
func TestScriptsAnswerTheSameAgain(t *testing.T) {
	hostile(t, unchanged, func(t *testing.T, v *virtual) {
		client := v.wire()
		client.ask("SADD s delta alpha charlie")
		for _, c := range [][2]string{
			{`EVAL "return redis.call('sort','s','by','nosort','limit',0,1)[1]" 0`, "$5"},
			{`EVAL "return redis.status_reply(table.concat(redis.call('sort','s','by','nosort','desc')))" 0`, "+deltacharliealpha"},
			{`EVAL "return redis.pcall('xread','count',1,'block',0,'streams','s','$')" 0`, "-ERR XREAD command is not allowed with BLOCK option from scripts"},
			{`EVAL "return redis.pcall('xread','streams','block','$')" 0`, "$-1"},
		} {
			if got := client.ask("%s", c[0]); got != c[1] {
				t.Errorf("%s answers %q, want %q", c[0], got, c[1])
			}
			if strings.HasPrefix(c[1], "$5") {
				client.line()
			}
		}
		ready := make(chan bool)
		v.s.loop.Post(func() {
			v.s.loop.Wall = func(now time.Time) time.Time { return now.Add(time.Duration(v.s.loop.Mono())) }
			close(ready)
		})
		<-ready
		client.says("MULTI\r\nTIME\r\nEVAL \"return redis.call('time')\" 0\r\nTIME\r\nEXEC\r\n")
		client.until("*3\r\n")
		var told [3]string
		for i := range told {
			for range 5 {
				told[i] += client.line()
			}
		}
		if told[0] != told[1] || told[1] != told[2] {
			t.Errorf("a transaction is told %q", told)
		}
	})
}

// sends is a connection on which a client has sent something, once.
type sends struct {
	nowhere
	in, out []byte
}

func (c *sends) Read(p []byte) (int, error) {
	if len(c.in) == 0 {
		return 0, netpoll.ErrAgain
	}
	n := copy(p, c.in)
	c.in = c.in[n:]
	return n, nil
}

func (c *sends) Send(p []byte) (int, error) {
	c.out = append(c.out, p...)
	return len(p), nil
}

// What was read ahead is in no socket any more. It is executed all the same when a script before it does
// not end: it may be the SCRIPT KILL.
func TestReadAheadBehindALongScript(t *testing.T) {
	s := direct(t).srv
	s.cfg.BusyReplyThreshold = 1
	var evs []netpoll.Event
	conns := []*sends{{in: request("EVAL", "while true do end", "0")}, {in: request("GET", "key")}, {in: request("SCRIPT", "KILL")}}
	for _, conn := range conns {
		c := s.newSession()
		c.conn = conn
		s.addSession(c)
		evs = append(evs, netpoll.Event{Owner: c, Readable: true})
	}
	giveUp := time.AfterFunc(patience, func() { s.scripts.shutdownSignaled.Store(true) })
	defer giveUp.Stop()
	s.startIteration()
	s.handleAll(evs)
	s.flushOutputs()
	for i, want := range []string{"-ERR Script killed by user", "-BUSY ", "+OK\r\n"} {
		if got := string(conns[i].out); !strings.HasPrefix(got, want) || strings.Count(got, "\n") != 1 {
			t.Errorf("client %d got %q, want %q…", i, got, want)
		}
	}
}
