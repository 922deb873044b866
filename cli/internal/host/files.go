package host

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"
)

// WriteFile replaces a file atomically and durably. Only its owner can read it, who is that of its directory.
func (h *Host) WriteFile(ctx context.Context, path string, contents []byte) error {
	return h.exec(ctx, bytes.NewReader(contents), nil, script("write", path, strconv.Itoa(len(contents)))...)
}

// ReplaceFile is like WriteFile, but fails if the file exists with other contents than those of a [Digest] or the new
// ones.
func (h *Host) ReplaceFile(ctx context.Context, path, digest string, contents []byte) error {
	return h.exec(ctx, bytes.NewReader(contents), nil, script("write", path, strconv.Itoa(len(contents)), digest)...)
}

// Digest returns the SHA-256 of a file's contents, as sha256sum prints it.
func Digest(contents []byte) string { return fmt.Sprintf("%x", sha256.Sum256(contents)) }

// Remove deletes a file, if it exists.
func (h *Host) Remove(ctx context.Context, path string) error {
	return h.exec(ctx, nil, nil, script("run", "rm", "-f", "--", path)...)
}

// Open returns a file or, if limit is positive, at most so many of its bytes. The error wraps [fs.ErrNotExist] if
// it is missing.
func (h *Host) Open(ctx context.Context, path string, limit int64) (io.ReadCloser, error) {
	out, err := h.start(ctx, nil, script("read", path, strconv.FormatInt(limit, 10))...)
	if err != nil {
		return nil, err
	}
	for r := bufio.NewReader(out); err == nil; { // other lines come from a login script
		var line []byte
		switch line, err = r.ReadSlice('\n'); string(line) {
		case "contents\n":
			return struct {
				io.Reader
				io.Closer
			}{r, out}, nil
		case "missing\n":
			err = fs.ErrNotExist
		}
	}
	out.Close()
	return nil, fmt.Errorf("read %s: %w", path, err)
}

// ReadFile is like Open, and returns the contents.
func (h *Host) ReadFile(ctx context.Context, path string, limit int64) ([]byte, error) {
	f, err := h.Open(ctx, path, limit)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

// List returns the sizes of the files below a directory, by their paths relative to it. The directory need not exist.
func (h *Host) List(ctx context.Context, dir string) (map[string]int64, error) {
	sizes := map[string]int64{}
	err := h.exec(ctx, nil, func(line string) {
		if rest, isFile := strings.CutPrefix(line, "file "); isFile {
			size, name, _ := strings.Cut(rest, " ")
			sizes[name], _ = strconv.ParseInt(size, 10, 64)
		}
	}, script("list", dir)...)
	return sizes, err
}
