package importer

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
)

// After the cutover, the source's master replicates from a relay in the driver, which reads the target's
// current master as an observer. So the source needs none of the target's credentials or certificates, and
// neither side's sentinels learn of the other.

// maxRelayed limits the relay's connections.
const maxRelayed = 16

// relay serves the replica that knows the password.
type relay struct {
	*Driver
	addr     string // as the source knows it
	password string
	// restart ends the relay. Only its first PSYNC may get a snapshot, because only then is it known that the
	// source can load the target's data.
	restart func()
	used    atomic.Bool
	failure atomic.Pointer[error] // of the last connection that ended
}

// describeWait says why the source may not be in sync yet.
func (r *relay) describeWait() string {
	text := "waiting for the source to sync from " + r.addr
	if err := r.failure.Load(); err != nil {
		if text = fmt.Sprintf("%s; the last connection failed: %v", text, *err); strings.Contains(text, "tls: ") {
			text += "; the source may have rejected --source-cert"
		}
		return text
	} else if r.used.Load() {
		return text
	}
	return text + "; if it cannot connect there, pass --listen"
}

func (r *relay) serve(ctx context.Context, l net.Listener, config *tls.Config) {
	context.AfterFunc(ctx, func() { l.Close() })
	slots := make(chan struct{}, maxRelayed)
	for {
		slots <- struct{}{}
		nc, err := l.Accept()
		if err != nil {
			return
		}
		if config != nil {
			nc = tls.Server(nc, config)
		}
		go func() {
			ctx, cancel := context.WithCancel(ctx)
			context.AfterFunc(ctx, func() { nc.Close(); <-slots })
			defer cancel()
			if err := r.handshake(ctx, nc); err != nil { // the replica reconnects
				r.failure.Store(&err)
			}
		}()
	}
}

// handshake handles a replica's commands, and forwards its PSYNC.
func (r *relay) handshake(ctx context.Context, nc net.Conn) error {
	_ = nc.SetDeadline(time.Now().Add(dialTimeout))
	requests := &requestReader{r: nc}
	var options [][]any
	for authenticated := false; len(options) < 16; {
		request, err := requests.next()
		if err != nil {
			return err
		}
		reply := "+OK\r\n"
		switch name, args := request[0], request[1:]; {
		case resp.Is(name, "PING"):
			reply = "+PONG\r\n"
		case resp.Is(name, "AUTH") && len(args) > 0 && subtle.ConstantTimeCompare(args[len(args)-1], []byte(r.password)) == 1:
			authenticated = true
		case !authenticated:
			_, _ = io.WriteString(nc, "-NOAUTH Authentication required.\r\n")
			return errors.New("it did not authenticate with the source's masterauth")
		case resp.Is(name, "PSYNC") && len(args) == 2:
			_ = nc.SetDeadline(time.Time{})
			r.failure.Store(nil)
			return r.forward(ctx, nc, requests, string(args[0]), string(args[1]), options)
		case !resp.Is(name, "REPLCONF"):
			return errors.New("not a replica")
		default:
			for i := 0; i+1 < len(args); i += 2 {
				if resp.Is(args[i], "capa") || resp.Is(args[i], "version") {
					options = append(options, []any{string(args[i]), string(args[i+1])})
				}
			}
		}
		if _, err := io.WriteString(nc, reply); err != nil {
			return err
		}
	}
	return errors.New("too many options")
}

// forward sends the target's snapshot and stream to the replica, and only the replica's ACKs to the target.
func (r *relay) forward(ctx context.Context, nc net.Conn, requests *requestReader, id, offset string, options [][]any) error {
	link, err := r.dialTarget(ctx)
	if err != nil {
		return err
	}
	reply, err := link.psync(id, offset, options...)
	if err == nil && r.used.Swap(true) && reply[0] == "+FULLRESYNC" {
		r.restart()
		return nil
	}
	if err == nil {
		_, err = io.WriteString(nc, strings.Join(reply, " ")+"\r\n")
	}
	if err == nil && reply[0] == "+FULLRESYNC" {
		err = forwardSnapshot(nc, link)
	}
	if err != nil {
		return err
	}
	go func() {
		defer link.close()
		for {
			args, err := requests.next()
			if err == nil && len(args) >= 3 && resp.Is(args[1], "ACK") {
				err = link.write("REPLCONF", "ACK", string(args[2]))
			}
			if err != nil {
				return
			}
		}
	}()
	stream := &splitter{r: timedReader{link, link.Reader()}, inspect: muteHello}
	for {
		b, err := stream.next()
		if err == nil {
			_, err = nc.Write(b.data)
		}
		if err != nil {
			return err
		}
	}
}

func forwardSnapshot(w io.Writer, link *conn) error {
	header, file, err := link.snapshot()
	if err != nil {
		return err
	}
	end := ""
	if mark, ok := strings.CutPrefix(header, "$EOF:"); ok {
		end = mark
	}
	_, err = io.Copy(w, io.MultiReader(strings.NewReader(header+"\r\n"), file, strings.NewReader(end)))
	return err
}

// muteHello renames the channel of the target's sentinels without changing the length of the stream. The source's
// sentinels would otherwise adopt their configuration.
func muteHello(args [][]byte) {
	if len(args) == 3 && resp.Is(args[0], "PUBLISH") && string(args[1]) == frontend.HelloChannel {
		copy(args[1], "__migrated__")
	}
}

// requestReader reads a replica's commands, which are short.
type requestReader struct {
	r      io.Reader
	buf    []byte
	parser resp.Parser
}

func (r *requestReader) next() ([][]byte, error) {
	for {
		args, n, err := r.parser.Next(r.buf, &resp.Limits{BulkMax: 16 << 10, ArrayMax: 32, InlineMax: 1 << 10})
		if r.buf = r.buf[n:]; err != nil || len(args) > 0 {
			return args, err
		}
		if n == 0 {
			var more [512]byte
			if n, err = r.r.Read(more[:]); n == 0 && err != nil {
				return nil, err
			}
			r.buf = append(r.buf, more[:n]...)
		}
	}
}
