package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Session is a connection to a server that is made when it is needed, and made again when it
// was lost. It is not safe for concurrent use.
type Session struct {
	Network, Addr string
	Locate        func(context.Context) (addr string, err error) // asked before each connection; nil: Addr stays
	Options       client.Options
	DB            int  // SELECTed on each connection
	Cluster       bool // go where the nodes of a cluster send us
	Format        Format
	Out           io.Writer
	Err           io.Writer // what is no reply: warnings and progress

	conn *client.Conn
}

// Close ends the connection.
func (s *Session) Close() {
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}

// Connect makes the connection if there is none. A password or a database that the server
// refuses is told, and the connection serves all the same, as with redis-cli.
func (s *Session) Connect(ctx context.Context) error {
	if s.conn != nil {
		return nil
	}
	if s.Locate != nil {
		addr, err := s.Locate(ctx)
		if err != nil {
			return err
		}
		s.Addr = addr
	}
	conn, err := client.Dial(ctx, s.Network, s.Addr, s.Options)
	var refused *resp.Error
	if errors.As(err, &refused) && s.Options.Password != "" {
		fmt.Fprintln(s.Err, "AUTH failed: "+s.plain(refused.Error()))
		o := s.Options
		o.Username, o.Password, o.RESP3 = "", "", false // without a login there is no HELLO either
		conn, err = client.Dial(ctx, s.Network, s.Addr, o)
	}
	if err != nil {
		return err
	}
	if s.DB != 0 {
		if _, err := conn.Do(ctx, "SELECT", s.DB); err != nil {
			fmt.Fprintf(s.Err, "SELECT %d failed: %s\n", s.DB, s.plain(err.Error()))
		}
	}
	s.conn = conn
	return nil
}

func (s *Session) plain(text string) string { return resp.Printable(text) }

// Do sends a command and shows the reply; an error reply is shown, too, and makes ok false.
// After SUBSCRIBE and MONITOR it shows what comes until ctx ends. err says that there is no
// reply.
func (s *Session) Do(ctx context.Context, words []string) (ok bool, err error) {
	return s.do(ctx, words, s.Out)
}

// DoStrictly is [Session.Do], but an error reply goes to s.Err.
func (s *Session) DoStrictly(ctx context.Context, words []string) (ok bool, err error) {
	return s.do(ctx, words, s.Err)
}

func (s *Session) do(ctx context.Context, words []string, complaints io.Writer) (ok bool, err error) {
	ask := func(ctx context.Context, words []string) (resp.Value, error) { return s.ask(ctx, words...) }
	if s.Cluster {
		ask = s.askCluster
	}
	v, err := ask(ctx, words)
	if errors.Is(err, io.EOF) && strings.EqualFold(words[0], "shutdown") {
		return true, nil // that was the answer
	}
	if err != nil && v.Err() == nil {
		return false, err
	}
	if v.Err() != nil {
		text := s.Format.text(words, v)
		if complaints != s.Out {
			text = s.plain(v.Err().Error()) + "\n"
		}
		fmt.Fprint(complaints, text)
		return false, nil
	}
	name := strings.ToLower(words[0])
	follow := name == "subscribe" || name == "psubscribe" || name == "ssubscribe" || name == "monitor"
	if follow && s.Format.Style != Raw && name != "monitor" {
		fmt.Fprintln(s.Out, "Reading messages... (press Ctrl-C to quit)")
	}
	fmt.Fprint(s.Out, s.Format.text(words, v))
	s.remember(name, words)
	if follow {
		return true, s.follow(ctx)
	}
	return true, nil
}

// remember keeps what the next connection has to repeat.
func (s *Session) remember(name string, words []string) {
	switch {
	case name == "select":
		s.DB, _ = strconv.Atoi(words[len(words)-1])
	case name == "auth" && len(words) == 2:
		s.Options.Username, s.Options.Password = "", words[1]
	case name == "auth" && len(words) == 3:
		s.Options.Username, s.Options.Password = words[1], words[2]
	}
}

// ask sends a command and returns its reply, with errors as in [client.Conn.Do].
func (s *Session) ask(ctx context.Context, words ...string) (resp.Value, error) {
	replies, err := s.askAll(ctx, [][]string{words})
	if err != nil {
		return resp.Value{}, err
	}
	return replies[0], replies[0].Err()
}

// askAll sends several commands in one flight. Error replies are among the answers.
func (s *Session) askAll(ctx context.Context, commands [][]string) (replies []resp.Value, err error) {
	if err := s.Connect(ctx); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			s.Close()
		}
	}()
	for _, words := range commands {
		args := make([]any, len(words))
		for i, w := range words {
			args[i] = w
		}
		if err := s.conn.Send(args...); err != nil {
			return nil, err
		}
	}
	if err := s.conn.Flush(ctx); err != nil {
		return nil, err
	}
	for range commands {
		v, err := s.conn.Receive(ctx)
		for err == nil && v.Kind == resp.KindPush && s.Options.RESP3 && !subscribes(commands) {
			v, err = s.conn.Receive(ctx) // what nobody asked for
		}
		if err != nil && v.Err() == nil {
			return nil, err
		}
		replies = append(replies, v)
	}
	return replies, nil
}

// subscribes reports whether push messages answer the commands.
func subscribes(commands [][]string) bool {
	return strings.HasSuffix(strings.ToLower(commands[0][0]), "subscribe")
}

// follow shows what the server sends without being asked.
func (s *Session) follow(ctx context.Context) error {
	defer s.Close()
	for {
		v, err := s.conn.Receive(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && v.Err() == nil:
			return err
		}
		fmt.Fprint(s.Out, s.Format.text([]string{""}, v))
	}
}

// Explain says why there was no reply.
func Explain(addr string, err error) string {
	var dial *net.OpError
	var name *net.DNSError
	switch {
	case errors.As(err, &name):
		return "Could not connect to Redis at " + addr + ": Name or service not known"
	case errors.As(err, &dial) && dial.Op == "dial":
		return "Could not connect to Redis at " + addr + ": " + errno.Error(dial.Err).Error()
	case errors.Is(err, io.EOF):
		return "Error: Server closed the connection"
	}
	return resp.Printable(err.Error())
}
