package inspect

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// AOFOptions configures CheckAOF.
type AOFOptions struct {
	// Fix truncates the last file after its last valid command.
	Fix bool
	// Until, if not 0, truncates all writes after this Unix time in seconds. It requires timestamp
	// annotations (aof-timestamp-enabled).
	Until int64
	// Confirm is called for approval before Fix truncates a file.
	Confirm  func(question string) bool
	Progress Progress
}

// CheckAOF validates an AOF and writes a report to out. path is a manifest, a directory that contains
// one, or a single file. A file is backed up before it is truncated.
func CheckAOF(out io.Writer, path string, o AOFOptions) error {
	info, err := os.Stat(path)
	if err != nil {
		return cannotOpen(path, err)
	}
	if info.IsDir() {
		if path, err = manifestIn(path); err != nil {
			return err
		}
	}
	c := aofCheck{out: out, AOFOptions: o}
	if isManifest(path) {
		return c.parts(path)
	}
	fmt.Fprintln(out, "Start checking Old-Style AOF")
	return c.file("", path, path, true)
}

func cannotOpen(path string, err error) error {
	return fmt.Errorf("Cannot open file %s: %w", path, errno.Error(err)) //nolint:staticcheck // Redis's text
}

// manifestIn finds the manifest in dir or in its appendonlydir subdirectory.
func manifestIn(dir string) (string, error) {
	for _, pattern := range []string{"*.manifest", "appendonlydir/*.manifest"} {
		found, _ := filepath.Glob(filepath.Join(dir, pattern))
		found = withoutPrefix(found, "temp-")
		if len(found) == 1 {
			return found[0], nil
		}
		if len(found) > 1 {
			return "", fmt.Errorf("%s holds several manifests; name one: %s", dir, strings.Join(found, ", "))
		}
	}
	for _, aofDir := range []string{dir, filepath.Join(dir, "appendonlydir")} { // Glob ignores permission errors
		if _, err := os.ReadDir(aofDir); errors.Is(err, os.ErrPermission) {
			return "", cannotOpen(aofDir, err)
		}
	}
	return "", fmt.Errorf("%s holds no manifest of an append-only file", dir)
}

func withoutPrefix(paths []string, prefix string) (kept []string) {
	for _, p := range paths {
		if !strings.HasPrefix(filepath.Base(p), prefix) {
			kept = append(kept, p)
		}
	}
	return kept
}

// isManifest reports whether path is a manifest, judging by its first non-comment line.
func isManifest(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head := make([]byte, 1024)
	n, _ := io.ReadFull(f, head)
	for line := range bytes.Lines(head[:n]) {
		if line[0] != '#' {
			return bytes.HasPrefix(line, []byte("file "))
		}
	}
	return strings.HasSuffix(path, ".manifest")
}

type aofCheck struct {
	AOFOptions
	out io.Writer
}

// parts checks all files of a manifest.
func (c *aofCheck) parts(path string) error {
	fmt.Fprintln(c.out, "Start checking Multi Part AOF")
	dir, name := filepath.Split(path)
	open := aof.Open
	if c.Fix || c.Until != 0 { // take the lock, so that no server is writing
		open = aof.Take
	}
	aofDir, err := open(aof.Disk{}, filepath.Clean(dir), strings.TrimSuffix(name, ".manifest"))
	if bad, ok := errors.AsType[*aof.ManifestError](err); ok {
		fmt.Fprintln(c.out, strings.Join(bad.RedisLines(), "\n"))
	}
	if err != nil {
		return err
	}
	defer aofDir.Close()
	m := aofDir.Manifest()
	files := m.Files()
	for i, e := range files {
		kind := "INCR"
		if e.Type == aof.Base {
			kind = "BASE"
			if _, err := os.Stat(aofDir.Path(e.Name)); err != nil {
				return cannotOpen(aofDir.Path(e.Name), err)
			}
			fmt.Fprintf(c.out, "Start to check BASE AOF (%s format).\n", format(aofDir.Path(e.Name)))
		} else if i == 0 || files[i-1].Type == aof.Base {
			fmt.Fprintln(c.out, "Start to check INCR files.")
		}
		if err := c.file(kind+" ", aofDir.Path(e.Name), e.Name, i == len(files)-1); err != nil {
			return err
		}
	}
	fmt.Fprintln(c.out, "All AOF files and manifest are valid")
	return nil
}

func format(path string) string {
	if hasPreamble(path) {
		return "RDB"
	}
	return "RESP"
}

func hasPreamble(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	magic := make([]byte, rdb.MagicLen)
	_, _ = io.ReadFull(f, magic)
	return rdb.HasMagic(magic)
}

// file checks one file. kind and name label it in the report.
func (c *aofCheck) file(kind, path, name string, last bool) error {
	f, err := os.Open(path)
	if err != nil {
		return cannotOpen(path, err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() == 0 {
		fmt.Fprintf(c.out, "%sAOF %s is empty\n", kind, name)
		return nil
	}
	if err := c.checkUntil(f, name); err != nil {
		return err
	}
	from := int64(0)
	if hasPreamble(path) {
		fmt.Fprintf(c.out, "[offset 0] Checking RDB file %s\n", name)
		if from, err = checkSnapshot(c.out, f, c.Progress); err != nil {
			fmt.Fprintf(c.out, "RDB preamble of AOF file is not sane, aborting.\n")
			return err
		}
		fmt.Fprintln(c.out, "RDB preamble is OK, proceeding with AOF tail...")
		if _, err := f.Seek(from, io.SeekStart); err != nil {
			return err
		}
	}
	validEnd, line, bad, err := c.commands(f, name, from, newProgressThrottle(c.Progress, info.Size()))
	if err != nil {
		return err
	}
	if c.Until != 0 && bad == nil {
		return c.truncateToTimestamp(kind, path, name, validEnd, info.Size(), last)
	}
	if bad != nil {
		fmt.Fprintln(c.out, describeError(f, info.Size(), name, bad))
	}
	fmt.Fprintf(c.out, "AOF analyzed: filename=%s, size=%d, ok_up_to=%d, ok_up_to_line=%d, diff=%d\n",
		name, info.Size(), validEnd, line, info.Size()-validEnd)
	if bad == nil {
		fmt.Fprintf(c.out, "%sAOF %s is valid\n", kind, name)
		return nil
	}
	if !c.Fix {
		fmt.Fprintf(c.out, "AOF %s is not valid. Use the --fix option to try fixing it.\n", name)
		return ErrBad
	}
	if !last {
		fmt.Fprintf(c.out, "Failed to truncate AOF %s because it is not the last file\n", name)
		return ErrBad
	}
	question := fmt.Sprintf("This will shrink the AOF %s from %d bytes, with %d bytes, to %d bytes", name, info.Size(), info.Size()-validEnd, validEnd)
	if err := c.truncate(path, question, validEnd); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "Successfully truncated AOF %s\n", name)
	return nil
}

// commands parses the file from offset from. validEnd is the offset after the last complete command or
// transaction, excluding any newer than Until. line is the line number reached.
func (c *aofCheck) commands(f io.Reader, name string, from int64, throttle *progressThrottle) (validEnd int64, line int, bad *aof.Error, err error) {
	in := aof.NewReader(f, name, from)
	validEnd, line = from, 1
	for edited := false; ; {
		open := in.InTransaction()
		cmd, err := in.Next()
		throttle.update(in.Offset())
		switch {
		case errors.Is(err, io.EOF):
			return in.Offset(), line, nil, nil
		case errors.As(err, &bad):
			return validEnd, line, bad, nil
		case err != nil:
			return 0, 0, nil, err
		}
		if at, isTime := bytes.CutPrefix(cmd.Remark, []byte("TS:")); isTime && c.Until != 0 {
			if t, err := strconv.ParseInt(string(at), 10, 64); err == nil && t > c.Until {
				return validEnd, line, nil, nil
			}
		}
		if !edited && in.Integrity() == aof.Edited {
			edited = true
			fmt.Fprintf(c.out, "AOF %s was edited or truncated at offset %d. A server loads its commands, but may need a full sync\n", name, cmd.Offset)
		}
		line += cmd.Lines
		if bad := checkMultiNesting(cmd, name, open); bad != nil {
			return validEnd, line, bad, nil
		}
		if !in.InTransaction() && !cmd.StartsBatch() {
			validEnd = in.Offset()
		}
	}
}

// checkMultiNesting returns an error for a nested MULTI or an EXEC without MULTI; open is the state
// before cmd. The server ignores both when loading.
func checkMultiNesting(cmd aof.Command, name string, open bool) *aof.Error {
	if len(cmd.Args) != 1 {
		return nil
	}
	word := strings.ToUpper(string(cmd.Args[0]))
	if word == "MULTI" && open || word == "EXEC" && !open {
		header := int64(len("*1\r\n$4\r\n"))
		return &aof.Error{File: name, Offset: cmd.Offset, At: cmd.Offset + header, Command: cmd.Offset,
			Reason: "Unexpected " + word + " in AOF " + name}
	}
	return nil
}

// checkUntil refuses an AOFOptions.Until before the creation of f's RDB preamble, which already contains
// later writes. A base file of commands starts with an annotation, which truncateToTimestamp checks.
func (c *aofCheck) checkUntil(f io.ReaderAt, name string) error {
	if c.Until == 0 {
		return nil
	}
	created := creationTime(io.NewSectionReader(f, 0, math.MaxInt64))
	if created <= c.Until {
		return nil
	}
	fmt.Fprintf(c.out, "Cannot truncate to timestamp %d: the base file %s was created at %d (%s) and already contains later writes.\n"+
		"Nothing was changed. Restore an older backup instead.\n", c.Until, name, created, time.Unix(created, 0).UTC().Format(time.RFC3339))
	return ErrBad
}

// creationTime returns the ctime field of an RDB file in Unix seconds, or 0 if there is none.
func creationTime(file io.Reader) int64 {
	in := rdb.NewReader(file, rdb.ReaderOptions{})
	for {
		ev, err := in.Next()
		aux, ok := ev.(*rdb.Aux)
		if err != nil || !ok {
			return 0
		}
		if string(aux.Key) == "ctime" {
			created, _ := strconv.ParseInt(string(aux.Value), 10, 64)
			return created
		}
	}
}

// truncateToTimestamp truncates the file at offset keep, for AOFOptions.Until.
func (c *aofCheck) truncateToTimestamp(kind, path, name string, keep, size int64, last bool) error {
	switch {
	case keep == size:
		fmt.Fprintf(c.out, "Truncate nothing in AOF %s to timestamp %d\n%sAOF %[1]s is valid\n", name, c.Until, kind)
		return nil
	case keep == 0:
		fmt.Fprintf(c.out, "AOF %s has nothing before timestamp %d, aborting...\n", name, c.Until)
		return ErrBad
	case !last:
		fmt.Fprintf(c.out, "Failed to truncate AOF %s to timestamp %d to offset %d because it is not the last file.\n"+
			"Newer files follow: back up the manifest and remove their lines from it first.\n",
			name, c.Until, keep)
		return ErrBad
	}
	if err := c.truncate(path, "", keep); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "Successfully truncated AOF %s to timestamp %d\n", name, c.Until)
	return nil
}

// ErrDeclined is returned when the user does not confirm a truncation.
var ErrDeclined = errors.New("Aborting...") //nolint:staticcheck // Redis's text

// truncate backs up a file and truncates it, asking first unless question is empty.
func (c *aofCheck) truncate(path, question string, size int64) error {
	if question != "" {
		fmt.Fprintln(c.out, question)
		if !c.Confirm("Continue? [y/N]: ") {
			return ErrDeclined
		}
	}
	copied, err := backUp(path)
	if err != nil {
		return fmt.Errorf("nothing was changed: cannot back up %s: %w", path, err)
	}
	fmt.Fprintf(c.out, "The original file was backed up as %s\n", copied)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		return err
	}
	return f.Sync()
}

// backUp copies a file to an unused name in the same directory.
func backUp(path string) (string, error) {
	from, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer from.Close()
	for i := 1; ; i++ {
		name := fmt.Sprintf("%s.before-fix-%d", path, i)
		to, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if errors.Is(err, os.ErrExist) {
			continue
		}
		if err != nil {
			return "", err
		}
		if _, err = io.Copy(to, from); err == nil {
			err = to.Sync()
		}
		if closeErr := to.Close(); err == nil {
			err = closeErr
		}
		if err != nil {
			os.Remove(name)
			return "", err
		}
		return name, nil
	}
}
