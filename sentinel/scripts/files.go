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

// Kind is what error messages call the script of an option.
func Kind(option string) string {
	switch option {
	case "notification-script":
		return "Notification"
	case "client-reconfig-script":
		return "Client reconfiguration"
	}
	return "Pre-failover"
}

// Executable says whether path is a program that we may run.
func Executable(path string) bool {
	fi, err := os.Stat(path)
	return err == nil && !fi.IsDir() && unix.Access(path, unix.X_OK) == nil
}

// firstLineMost is how many bytes of a script the system reads to find its interpreter.
const firstLineMost = 256

// Trouble says why the system will not run a script, if its first line shows that; else "".
func Trouble(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	head := make([]byte, firstLineMost)
	n, _ := io.ReadFull(f, head)
	line, _, _ := strings.Cut(string(head[:n]), "\n")
	if program := strings.HasPrefix(line, "\x7fELF"); program {
		return ""
	}
	rest, ok := strings.CutPrefix(line, "#!")
	if !ok {
		if strings.Contains(line, "#!") && !strings.Contains(line, " #!") {
			return "something invisible, such as a byte order mark, is in front of its #!: save it as plain UTF-8"
		}
		return "it does not begin with a line such as #!/bin/sh"
	}
	if strings.HasSuffix(rest, "\r") {
		return "its lines end as on Windows (CRLF): save it with Unix line ends"
	}
	words := strings.Fields(rest)
	if len(words) == 0 {
		return "its first line, #!, names no interpreter"
	}
	if _, err := os.Stat(words[0]); err != nil {
		return fmt.Sprintf("its first line asks for %s, which is not on this machine", words[0])
	}
	if filepath.Base(words[0]) != "env" || len(words) < 2 || strings.ContainsAny(words[1], "-=") {
		return ""
	}
	if _, err := exec.LookPath(words[1]); err != nil {
		return fmt.Sprintf("its first line asks for %s, which is not in the PATH of this sentinel", words[1])
	}
	return ""
}
