package client

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// eofMarkLen is the length of the random mark that ends a diskless snapshot.
const eofMarkLen = 40

// SnapshotPayload returns a reader for the RDB that a master sends in a full sync. header is the line
// that precedes it, "$size" or "$EOF:mark". The size is -1 if the master has not announced it.
func SnapshotPayload(br *bufio.Reader, header string) (payload io.Reader, size int64, err error) {
	if mark, ok := strings.CutPrefix(header, "$EOF:"); ok {
		if len(mark) != eofMarkLen {
			return nil, 0, fmt.Errorf("invalid EOF mark of %d bytes", len(mark))
		}
		return &eofMarkReader{br: br, mark: []byte(mark)}, -1, nil
	}
	digits, isBulk := strings.CutPrefix(header, "$")
	size, ok := resp.ParseInt([]byte(digits))
	if !isBulk || !ok || size < 0 {
		return nil, 0, fmt.Errorf("invalid length %.100q", digits)
	}
	return &sizedReader{r: br, left: size}, size, nil
}

// sizedReader reads a snapshot of known length. A premature EOF is an error.
type sizedReader struct {
	r    io.Reader
	left int64
}

func (s *sizedReader) Read(p []byte) (int, error) {
	if s.left == 0 {
		return 0, io.EOF
	}
	n, err := s.r.Read(p[:min(int64(len(p)), s.left)])
	s.left -= int64(n)
	if err == io.EOF && s.left > 0 {
		err = io.ErrUnexpectedEOF
	}
	if s.left == 0 {
		err = nil
	}
	return n, err
}

// eofMarkReader reads a snapshot terminated by an EOF mark. EOF before the mark is an error.
type eofMarkReader struct {
	br   *bufio.Reader
	mark []byte
	done bool
}

func (m *eofMarkReader) Read(p []byte) (int, error) {
	if m.done {
		return 0, io.EOF
	}
	if _, err := m.br.Peek(len(m.mark)); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return 0, err
	}
	b, _ := m.br.Peek(m.br.Buffered())
	i := bytes.Index(b, m.mark)
	switch {
	case i == 0:
		m.done = true
		_, _ = m.br.Discard(len(m.mark))
		return 0, io.EOF
	case i > 0:
		b = b[:i]
	default:
		b = b[:len(b)-len(m.mark)+1] // the rest may be the beginning of the mark
	}
	n := copy(p, b)
	_, _ = m.br.Discard(n)
	return n, nil
}
