package inspect

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// AOFOptions say what CheckAOF does besides checking.
type AOFOptions struct {
	// Fix cuts off what is behind the last sound command of the last file.
	Fix bool
	// Until, if not 0, cuts off all that was written after that Unix time in seconds,
	// where the file says when it was written (aof-timestamp-enabled).
	Until int64
	// Confirm is asked before a file is shortened.
	Confirm  func(question string) bool
	Progress Progress
}

// CheckAOF reads an append-only file and writes what it finds to out. path is a manifest, a
// folder with one, or a single file. Before a file is shortened it is copied.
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

// manifestIn finds the manifest of a folder, or of the folder of append-only files in it.
func manifestIn(dir string) (string, error) {
	for _, pattern := range []string{"*.manifest", "appendonlydir/*.manifest"} {
		found, _ := filepath.Glob(filepath.Join(dir, pattern))
		found = slicesWithout(found, "temp-")
		if len(found) == 1 {
			return found[0], nil
		}
		if len(found) > 1 {
			return "", fmt.Errorf("%s holds several manifests; name one: %s", dir, strings.Join(found, ", "))
		}
	}
	for _, folder := range []string{dir, filepath.Join(dir, "appendonlydir")} { // patterns pass over what is closed
		if _, err := os.ReadDir(folder); errors.Is(err, os.ErrPermission) {
			return "", cannotOpen(folder, err)
		}
	}
	return "", fmt.Errorf("%s holds no manifest of an append-only file", dir)
}

func slicesWithout(paths []string, prefix string) (kept []string) {
	for _, p := range paths {
		if !strings.HasPrefix(filepath.Base(p), prefix) {
			kept = append(kept, p)
		}
	}
	return kept
}

// isManifest tells a manifest from an append-only file by its first line.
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
	if c.Fix || c.Until != 0 { // not while a server writes
		open = aof.Take
	}
	folder, err := open(aof.Disk{}, filepath.Clean(dir), strings.TrimSuffix(name, ".manifest"))
	var bad *aof.ManifestError
	if errors.As(err, &bad) {
		fmt.Fprintln(c.out, strings.Join(bad.RedisLines(), "\n"))
	}
	if err != nil {
		return err
	}
	defer folder.Close()
	m := folder.Manifest()
	files := m.Files()
	for i, e := range files {
		kind := "INCR"
		if e.Type == aof.Base {
			kind = "BASE"
			if _, err := os.Stat(folder.Path(e.Name)); err != nil {
				return cannotOpen(folder.Path(e.Name), err)
			}
			fmt.Fprintf(c.out, "Start to check BASE AOF (%s format).\n", format(folder.Path(e.Name)))
		} else if i == 0 || files[i-1].Type == aof.Base {
			fmt.Fprintln(c.out, "Start to check INCR files.")
		}
		if err := c.file(kind+" ", folder.Path(e.Name), e.Name, i == len(files)-1); err != nil {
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

// file checks one file, called name in what is written, behind its kind.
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
	sound, line, bad, err := c.commands(f, name, from, newPace(c.Progress, info.Size()))
	if err != nil {
		return err
	}
	if c.Until != 0 && bad == nil {
		return c.until(kind, path, name, sound, info.Size(), last)
	}
	if bad != nil {
		fmt.Fprintln(c.out, complaint(f, info.Size(), name, bad))
	}
	fmt.Fprintf(c.out, "AOF analyzed: filename=%s, size=%d, ok_up_to=%d, ok_up_to_line=%d, diff=%d\n",
		name, info.Size(), sound, line, info.Size()-sound)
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
	question := fmt.Sprintf("This will shrink the AOF %s from %d bytes, with %d bytes, to %d bytes", name, info.Size(), info.Size()-sound, sound)
	if err := c.cut(path, question, sound); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "Successfully truncated AOF %s\n", name)
	return nil
}

// commands reads the commands from offset from on. sound is where the last whole command or
// transaction ends, or the first that is too new begins; line the number of its line.
func (c *aofCheck) commands(f io.Reader, name string, from int64, pace *pace) (sound int64, line int, bad *aof.Error, err error) {
	in := aof.NewReader(f, name, from)
	sound, line = from, 1
	for {
		open := in.InTransaction()
		cmd, err := in.Next()
		pace.at(in.Offset())
		switch {
		case errors.Is(err, io.EOF):
			return in.Offset(), line, nil, nil
		case errors.As(err, &bad):
			return sound, line, bad, nil
		case err != nil:
			return 0, 0, nil, err
		}
		if at, isTime := bytes.CutPrefix(cmd.Remark, []byte("TS:")); isTime && c.Until != 0 {
			if t, err := strconv.ParseInt(string(at), 10, 64); err == nil && t > c.Until {
				return sound, line, nil, nil
			}
		}
		line += cmd.Lines
		if bad := misplaced(cmd, name, open); bad != nil {
			return sound, line, bad, nil
		}
		if !in.InTransaction() {
			sound = in.Offset()
		}
	}
}

// misplaced returns what is wrong with a MULTI within a transaction, open before it, or an EXEC
// without one. A server passes over both.
func misplaced(cmd aof.Command, name string, open bool) *aof.Error {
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

// until cuts off what is too new.
func (c *aofCheck) until(kind, path, name string, keep, size int64, last bool) error {
	switch {
	case keep == size:
		fmt.Fprintf(c.out, "Truncate nothing in AOF %s to timestamp %d\n%sAOF %[1]s is valid\n", name, c.Until, kind)
		return nil
	case keep == 0:
		fmt.Fprintf(c.out, "AOF %s has nothing before timestamp %d, aborting...\n", name, c.Until)
		return ErrBad
	case !last:
		fmt.Fprintf(c.out, "Failed to truncate AOF %s to timestamp %d to offset %d because it is not the last file.\n"+
			"Newer files follow: take their lines out of the manifest first, and keep a copy.\n",
			name, c.Until, keep)
		return ErrBad
	}
	if err := c.cut(path, "", keep); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "Successfully truncated AOF %s to timestamp %d\n", name, c.Until)
	return nil
}

// ErrDeclined says that the user did not want a file to be changed.
var ErrDeclined = errors.New("Aborting...") //nolint:staticcheck // Redis's text

// cut shortens a file, of which a copy stays.
func (c *aofCheck) cut(path, question string, size int64) error {
	if question != "" {
		fmt.Fprintln(c.out, question)
		if !c.Confirm("Continue? [y/N]: ") {
			return ErrDeclined
		}
	}
	copied, err := keepCopy(path)
	if err != nil {
		return fmt.Errorf("nothing was changed: copy %s: %w", path, err)
	}
	fmt.Fprintf(c.out, "The file as it was is kept as %s\n", copied)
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

// keepCopy copies a file to a name next to it that is not taken.
func keepCopy(path string) (string, error) {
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
