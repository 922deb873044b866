package server

import (
	"context"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Hashes with fields that expire can only be sent to replicas that know them. Ours say that
// they do. Redis knows them from 7.4 on, but a replica of Redis does not tell its version. So it
// is asked, at the address it comes from and the port where it listens, for a command that came
// with them. This needs no password: an unknown command is refused before a login is demanded.
// Valkey tells its version; it has such hashes in another form, so it is refused.

const (
	// fieldAskTime is how long a replica has for its answer.
	fieldAskTime = 2 * time.Second
	// fieldAskKeep is how long an answer holds: the replica may be upgraded.
	fieldAskKeep = 30 * time.Second
)

// Both make a replica wait and try again; another error would make it send SYNC at once.
var (
	errFieldTTL = resp.Errorf("NOMASTERLINK The data set holds hashes with fields that expire, which your version does not know")
	errFieldAsk = resp.Errorf("NOMASTERLINK The data set holds hashes with fields that expire, and you are being asked whether you know them")
)

// fieldAnswer is what is known of the replica at an address.
type fieldAnswer struct{ asking, knows bool }

// refusalOfFields is why a session may not become a replica now, as far as hashes with
// fields that expire matter.
func (s *Server) refusalOfFields(c *session) error {
	if c.peer.KnowsFieldTTL() || !s.space.Perishing() {
		return nil
	}
	addr := c.listeningAddr()
	a, there := s.fieldAnswers[addr]
	if !there {
		a = s.askForFields(addr, c.peer.Version)
	}
	switch {
	case a.asking:
		return errFieldAsk
	case a.knows:
		c.peer.FieldTTL = true
		return nil
	}
	return errFieldTTL
}

// listeningAddr returns where a replica can be asked.
func (c *session) listeningAddr() string {
	own := c.peer
	own.IP = "" // or a client could choose with REPLCONF ip-address whom we connect to
	return own.Addr(c.addr())
}

// askForFields finds out whether the replica at addr knows them. version is what it said
// about itself; one that says that is no Redis.
func (s *Server) askForFields(addr, version string) fieldAnswer {
	if s.fieldAnswers == nil {
		s.fieldAnswers = make(map[string]fieldAnswer)
	}
	if version != "" {
		return s.noteFieldAnswer(addr, false, "it is of version "+version)
	}
	a := fieldAnswer{asking: true}
	s.fieldAnswers[addr] = a
	s.loop.Go(func() {
		answer, err := s.askCommand(addr, "HPEXPIREAT")
		if err != nil {
			answer = err.Error()
		}
		s.loop.Post(func() { s.noteFieldAnswer(addr, strings.Contains(answer, "wrong number of arguments"), answer) })
	})
	return a
}

func (s *Server) noteFieldAnswer(addr string, knows bool, why string) fieldAnswer {
	if !knows {
		s.log.Warn().Str("replica", addr).Str("answer", why).Msg("Replica refused: " +
			"the data set holds hashes with fields that expire, which it does not know. Redis does from 7.4 on")
	}
	a := fieldAnswer{knows: knows}
	s.fieldAnswers[addr] = a
	s.loop.After(fieldAskKeep, func() { delete(s.fieldAnswers, addr) })
	return a
}

// askCommand sends a command without arguments and returns the error it gets.
func (s *Server) askCommand(addr, name string) (string, error) {
	ctx, stop := context.WithTimeout(s.loop.Context(), fieldAskTime)
	defer stop()
	conn, err := client.Dial(ctx, "tcp", addr, client.Options{Dial: s.dialMaster})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	v, err := conn.Do(ctx, name)
	if refused := v.Err(); refused != nil {
		return refused.Error(), nil
	}
	return "", err
}
