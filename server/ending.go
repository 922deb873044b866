package server

import (
	"fmt"
	"strings"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/frontend/tracking"
)

// ending is why a session ends. The zero value: it goes on.
type ending int

const (
	goesOn       ending = iota
	byItself            // the client closed its connection, or it broke
	byQuit              // QUIT
	byKill              // CLIENT KILL
	byUser              // its user is gone, or may not hear any more what it listens to
	byTimeout           // timeout
	byNoAuth            // it did not log in: see strangers.go
	byProtocol          // a protocol error
	byHTTP              // see [resp.IsHTTP]
	byQueryLimit        // client-query-buffer-limit
	byHardLimit         // client-output-buffer-limit
	bySoftLimit
	byEviction    // maxmemory-clients
	byDemotion    // a command that waited when this server became a replica
	byLostWrite   // its write did not get to the append-only file
	byDeposition  // no-loss operation: its answer was held back when another server became leader
	byUnconfirmed // no-loss operation: for too long, too few copies had the writes its answer depends on
	byTalking     // a replica that sent a command with a reply
	byReplication // the replication Node gave up a replica, or our master
	byShutdown
	endings // how many there are
)

// endingWords has, for each ending, its name in INFO and its text and level in the log. Endings
// that a client can cause at will, or an operator for thousands of clients at once, are only logged
// with loglevel verbose.
var endingWords = [endings]struct {
	name  string
	level zerolog.Level
	text  string
}{
	byItself:      {"hung_up", zerolog.DebugLevel, "Client closed connection"},
	byQuit:        {"quit", zerolog.DebugLevel, "Client quit"},
	byKill:        {"killed", zerolog.DebugLevel, "Client closed by CLIENT KILL"},
	byUser:        {"user_changed", zerolog.DebugLevel, "Closing client whose user lost a right"},
	byTimeout:     {"idle", zerolog.DebugLevel, "Closing idle client"},
	byNoAuth:      {"not_logged_in", zerolog.DebugLevel, "Closing client that has not logged in"},
	byProtocol:    {"protocol_error", zerolog.DebugLevel, "Closing client after a protocol error"},
	byHTTP:        {"http", zerolog.DebugLevel, "Closing client that speaks HTTP"},
	byQueryLimit:  {"query_buffer_limit", zerolog.WarnLevel, "Closing client that reached max query buffer length"},
	byHardLimit:   {"output_buffer_hard_limit", zerolog.WarnLevel, "Client scheduled to be closed ASAP for overcoming of output buffer limits."},
	bySoftLimit:   {"output_buffer_soft_limit", zerolog.WarnLevel, "Client scheduled to be closed ASAP for overcoming of output buffer limits."},
	byEviction:    {"evicted", zerolog.InfoLevel, "Evicting client"},
	byDemotion:    {"role_changed", zerolog.DebugLevel, "Closing client that waited on a master which is a replica now"},
	byLostWrite:   {"not_on_disk", zerolog.DebugLevel, "Closing client whose write is not on disk"},
	byDeposition:  {"deposed", zerolog.DebugLevel, "Closing client whose answer another server would have to confirm"},
	byUnconfirmed: {"unconfirmed", zerolog.DebugLevel, "Closing client whose answer too few copies have confirmed"},
	byTalking:     {"replica_talked", zerolog.WarnLevel, "Replica sent a command that has a reply, disconnecting it"},
	byReplication: {"replication", zerolog.DebugLevel, "Closing a connection of replication"},
	byShutdown:    {"shutdown", zerolog.DebugLevel, "Closing client as the server ends"},
}

// close ends the session at once and forgets it everywhere.
func (c *session) close(why ending) {
	if c.closed {
		return
	}
	s := c.srv
	s.stats.endings[why]++
	if e := s.log.WithLevel(endingWords[why].level); e.Enabled() {
		e = e.Str("client", c.addr()).Str("why", endingWords[why].name).Int("bytes", c.memory())
		if c.lastCmd != nil {
			e = e.Str("command", c.lastCmd.Full)
		}
		e.Msg(endingWords[why].text)
	}
	c.closed = true
	s.strangers.Leave(&c.stranger)
	c.cancelBlock()
	s.unwatchAll(c)
	s.unsubscribeAll(c)
	s.setTracking(c, tracking.Mode{})
	s.forgetMonitor(c)
	s.replicationClosed(c)
	c.endReceiving()
	if c.conn != nil {
		c.conn.Close()
	}
	s.sessions.Delete(c.id)
	c.in, c.out.Buf, c.full, c.multi = nil, nil, fullBuffers{}, nil
	c.account()
	s.cmdMono = s.loop.Mono() // so that the next command's time does not include this
}

// closeAfter ends the session once its output is written. Nothing more of it is executed.
func (c *session) closeAfter(why ending) {
	if c.leaves == goesOn {
		c.leaves = why
	}
}

// endingsByName is how many sessions ended, by reason, for INFO: "quit=3,killed=1".
func (t *stats) endingsByName() string {
	var all []string
	for why := byItself; why < endings; why++ {
		if n := t.endings[why]; n > 0 {
			all = append(all, fmt.Sprintf("%s=%d", endingWords[why].name, n))
		}
	}
	return strings.Join(all, ",")
}
