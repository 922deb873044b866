// Package passwords reads passwords from files, such as mounted container secrets, and from environment
// variables. This keeps them out of configuration files, CONFIG REWRITE output and process listings.
package passwords

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Source is the file or environment variable that holds a password. The zero value means that the
// password is given inline.
type Source struct {
	File string
	Env  string // environment variable name
}

// IsZero reports whether no source is set.
func (p Source) IsZero() bool { return p == Source{} }

// maxBytes is the maximum password length. A larger file is assumed to be the wrong file.
const maxBytes = 4096

// Read returns the password, cleaned up by [Normalize]. An empty password is an error, because it would
// disable authentication.
func (p Source) Read() (string, error) {
	if p.Env != "" {
		if pass := Normalize(os.Getenv(p.Env)); pass != "" {
			return pass, nil
		}
		return "", fmt.Errorf("environment variable %s contains no password", p.Env)
	}
	if err := checkFile(p.File); err != nil {
		return "", err
	}
	return ReadFile(p.File)
}

// Normalize converts text to UTF-8 and strips the byte order mark and surrounding whitespace that
// editors and shells add.
func Normalize(text string) string {
	return strings.Trim(conf.UTF8([]byte(text)), " \t\r\n")
}

// ReadFile returns the password in a file. It accepts pipes and skips the permission check, for use by
// command-line tools.
func ReadFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, 2*maxBytes)) // a device may never reach EOF
	if err != nil {
		return "", err
	}
	pass := Normalize(string(text))
	switch {
	case pass == "":
		return "", fmt.Errorf("%s: the password file is empty", path)
	case len(pass) > maxBytes:
		return "", fmt.Errorf("%s: the password is longer than %d bytes", path, maxBytes)
	}
	return pass, nil
}

// ArityMessage returns the error text for a secret directive that does not have exactly one argument.
// It does not reveal the arguments.
func ArityMessage(numArgs int) string {
	return fmt.Sprintf("wrong number of arguments: expected 1, got %d. "+
		"Quote a value that contains spaces; if it comes from a variable, check that it is not empty", numArgs)
}

// otherPerms masks the "other" permission bits of a file mode.
const otherPerms = 0o007

// checkFile returns an error unless path is a regular file with safe permissions.
func checkFile(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return &os.PathError{Op: "read", Path: path, Err: errors.New("not a regular file")}
	}
	if mode := info.Mode().Perm(); mode&otherPerms != 0 && !mountedReadOnly(path) {
		return fmt.Errorf("%s: every user on this host can read it (mode %04o). Run: chmod o= %s", path, mode, path)
	}
	return nil
}

// mountedReadOnly reports whether path is on a read-only mount. Container secrets are mounted that way
// and are usually world-readable, because the container provides the isolation.
func mountedReadOnly(path string) bool {
	const readOnly = 1 // ST_RDONLY of Linux, MNT_RDONLY of the BSDs
	var fs syscall.Statfs_t
	return syscall.Statfs(path, &fs) == nil && fs.Flags&readOnly != 0
}
