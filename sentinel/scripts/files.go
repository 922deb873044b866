package scripts

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Kind returns the name used in error messages for a script option.
func Kind(option string) string {
	switch option {
	case "notification-script":
		return "Notification"
	case "client-reconfig-script":
		return "Client reconfiguration"
	}
	return "Pre-failover"
}

// Executable reports whether path is a file that this process may execute.
func Executable(path string) bool {
	fi, err := os.Stat(path)
	return err == nil && !fi.IsDir() && unix.Access(path, unix.X_OK) == nil
}

// maxShebangLen is how many bytes of a script the kernel reads to find its interpreter.
const maxShebangLen = 256

// Trouble inspects a script's shebang line and returns why the script cannot be executed, or "" if it
// finds no problem.
func Trouble(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	head := make([]byte, maxShebangLen)
	n, _ := io.ReadFull(f, head)
	line, _, _ := strings.Cut(string(head[:n]), "\n")
	if program := strings.HasPrefix(line, "\x7fELF"); program {
		return ""
	}
	rest, ok := strings.CutPrefix(line, "#!")
	if !ok {
		if strings.Contains(line, "#!") && !strings.Contains(line, " #!") {
			return "invisible characters, such as a byte order mark, precede its #!: save it as plain UTF-8"
		}
		return "it does not begin with a line such as #!/bin/sh"
	}
	if strings.HasSuffix(rest, "\r") {
		return "it has Windows (CRLF) line endings: convert it to Unix line endings"
	}
	words := strings.Fields(rest)
	if len(words) == 0 {
		return "its first line, #!, names no interpreter"
	}
	if _, err := os.Stat(words[0]); err != nil {
		return fmt.Sprintf("its #! line names %s, which does not exist on this host", words[0])
	}
	if filepath.Base(words[0]) != "env" || len(words) < 2 || strings.ContainsAny(words[1], "-=") {
		return ""
	}
	if _, err := exec.LookPath(words[1]); err != nil {
		return fmt.Sprintf("its #! line names %s, which is not in the PATH of this sentinel", words[1])
	}
	return ""
}
