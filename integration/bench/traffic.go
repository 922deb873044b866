package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"time"
)

// dataset describes a set of string keys named `key:000000000000` and up.
type dataset struct {
	keys       int
	valueBytes int
}

// load writes the dataset to the server at addr.
func (d dataset) load(ctx context.Context, addr string) error {
	return d.loadWithPassword(ctx, addr, "")
}

func (d dataset) loadWithPassword(ctx context.Context, addr, password string) error {
	return pipelined(ctx, addr, password, d.keys, func(first int) request {
		value := newValues(d.valueBytes, uint64(first))
		return func(out []byte, i int) []byte { return appendSet(out, i, value.next()) }
	})
}

// request appends command number i to out.
type request func(out []byte, i int) []byte

// pipeBatch is the pipeline depth used by pipelined.
const pipeBatch = 500

// pipelined sends n commands over four pipelined connections. Each connection handles a contiguous
// range of command numbers and gets its own generator from newRequest.
func pipelined(ctx context.Context, addr, password string, n int, newRequest func(first int) request) error {
	const conns = 4
	errs := [conns]error{}
	var wg sync.WaitGroup
	for i := range conns {
		first, last := n*i/conns, n*(i+1)/conns
		wg.Go(func() { errs[i] = pipelineRange(ctx, addr, password, first, last, newRequest(first)) })
	}
	wg.Wait()
	return errors.Join(errs[:]...)
}

// pipelineRange sends the commands numbered [first, last) on one connection.
func pipelineRange(ctx context.Context, addr, password string, first, last int, next request) error {
	c, err := dial(addr, password)
	if err != nil {
		return err
	}
	defer c.Close()
	r := bufio.NewReaderSize(c, 16<<10)
	var out []byte
	for at := first; at < last && ctx.Err() == nil; {
		n := min(pipeBatch, last-at)
		out = out[:0]
		for range n {
			out = next(out, at)
			at++
		}
		if _, err := c.Write(out); err != nil {
			return err
		}
		for range n {
			if err := readReply(r); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// dial connects to addr, and authenticates unless password is empty.
func dial(addr, password string) (net.Conn, error) {
	c, err := net.Dial("tcp", addr)
	if err != nil || password == "" {
		return c, err
	}
	if _, err = c.Write(appendCommand(nil, "AUTH", password)); err == nil {
		err = readReply(bufio.NewReader(c))
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// appendCommand appends a RESP-encoded command to out.
func appendCommand(out []byte, args ...string) []byte {
	out = append(out, '*')
	out = strconv.AppendInt(out, int64(len(args)), 10)
	out = append(out, "\r\n"...)
	for _, w := range args {
		out = append(out, '$')
		out = strconv.AppendInt(out, int64(len(w)), 10)
		out = append(out, "\r\n"...)
		out = append(out, w...)
		out = append(out, "\r\n"...)
	}
	return out
}

// values generates random, incompressible values.
type values struct {
	rng *rand.Rand
	buf []byte
}

func newValues(size int, seed uint64) *values {
	return &values{rand.New(rand.NewPCG(seed, 1)), make([]byte, size)}
}

// next returns a new value, which is valid until the next call.
func (v *values) next() []byte {
	const letters = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ+-"
	for i := 0; i < len(v.buf); {
		for bits := v.rng.Uint64(); i < len(v.buf) && bits > 0; bits >>= 6 {
			v.buf[i] = letters[bits&63]
			i++
		}
	}
	return v.buf
}

func appendSet(out []byte, key int, value []byte) []byte {
	out = append(out, "*3\r\n$3\r\nSET\r\n"...)
	out = appendKey(out, key)
	out = append(out, '$')
	out = strconv.AppendInt(out, int64(len(value)), 10)
	out = append(out, "\r\n"...)
	out = append(out, value...)
	return append(out, "\r\n"...)
}

func appendGet(out []byte, key int) []byte {
	return appendKey(append(out, "*2\r\n$3\r\nGET\r\n"...), key)
}

// appendKey appends a key of 16 bytes as an argument.
func appendKey(out []byte, key int) []byte {
	out = append(out, "$16\r\nkey:"...)
	for div := 100_000_000_000; div > 0; div /= 10 {
		out = append(out, byte('0'+key/div%10))
	}
	return append(out, "\r\n"...)
}

// readReply discards one simple string, integer or bulk string reply. Any other reply is an error.
func readReply(r *bufio.Reader) error {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return err
	}
	switch line[0] {
	case '+', ':':
		return nil
	case '$':
		n, err := strconv.Atoi(string(line[1 : len(line)-2]))
		if err == nil && n >= 0 {
			_, err = r.Discard(n + 2)
		}
		return err
	}
	return fmt.Errorf("unexpected reply %q", line)
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
