// Package passwords reads the passwords that stand outside of a configuration: in a file,
// as containers mount them, or in the environment. So the configuration, what rewrites it
// and what lists processes show a place and no password.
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

// Place is where a password stands. The zero Place is none: the configuration has it.
type Place struct {
	File string
	Env  string // name of a variable
}

// IsZero reports that there is no place.
func (p Place) IsZero() bool { return p == Place{} }

// mostBytes bounds a password: a larger file is a mistake.
const mostBytes = 4096

// Read returns the password as [Of] has it. An empty one is an error: it would open the door.
func (p Place) Read() (string, error) {
	if p.Env != "" {
		if pass := Of(os.Getenv(p.Env)); pass != "" {
			return pass, nil
		}
		return "", fmt.Errorf("the environment has no password in %s", p.Env)
	}
	if err := checkFile(p.File); err != nil {
		return "", err
	}
	return ReadFile(p.File)
}

// Of is the password in the text of a file or a variable: without what editors and shells put
// around it, which is white space, the ends of lines and the mark of Unicode.
func Of(text string) string {
	return strings.Trim(conf.UTF8([]byte(text)), " \t\r\n")
}

// ReadFile returns the password in a file, which may be a pipe and may be open to others: for
// the tools, whose user answers for it.
func ReadFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, 2*mostBytes)) // a device may never end
	if err != nil {
		return "", err
	}
	pass := Of(string(text))
	switch {
	case pass == "":
		return "", fmt.Errorf("%s: it is empty, and a password is needed", path)
	case len(pass) > mostBytes:
		return "", fmt.Errorf("%s: it has more than %d bytes: this is no password", path, mostBytes)
	}
	return pass, nil
}

// NotOne says that a line of a configuration has another number of words than one in the place
// of a secret, without showing them.
func NotOne(words int) string {
	return fmt.Sprintf("wrong number of arguments: it takes one word, and here are %d. "+
		"Put quotes around one with spaces; if it comes from a variable, that may be empty", words)
}

// othersMay are the rights of users who are neither the owner nor in the group of a file.
const othersMay = 0o007

// checkFile reports why a server does not take a password from a file.
func checkFile(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return &os.PathError{Op: "read", Path: path, Err: errors.New("not a regular file")}
	}
	if mode := info.Mode().Perm(); mode&othersMay != 0 && !mountedReadOnly(path) {
		return fmt.Errorf("%s: every user of this machine can read it (mode %04o). Run: chmod o= %s", path, mode, path)
	}
	return nil
}

// mountedReadOnly reports whether a file is part of a read-only mount. That is how containers
// get their secrets, mostly with a mode for everybody: whose they are, the container says.
func mountedReadOnly(path string) bool {
	const readOnly = 1 // ST_RDONLY of Linux, MNT_RDONLY of the BSDs
	var fs syscall.Statfs_t
	return syscall.Statfs(path, &fs) == nil && fs.Flags&readOnly != 0
}
