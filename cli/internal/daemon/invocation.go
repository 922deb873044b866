package daemon

import (
	"io"
	"os"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Role is the kind of node that a process runs.
type Role int

// The roles.
const (
	DataServer Role = iota
	Sentinel
)

// Invocation is a parsed server or sentinel command line, in either invocation style.
type Invocation struct {
	Role    Role
	AsRedis bool   // use Redis's log format and startup messages
	File    string // configuration file, or ""
	Stdin   bool   // read more configuration from standard input
	Options string // --directive arguments, converted to configuration lines
	workDir string // the base of a relative include or dir, if not the working directory
}

// String returns the role's subcommand.
func (r Role) String() string { return [...]string{DataServer: "server", Sentinel: "sentinel"}[r] }

// Pseudo file names for error positions.
const (
	fromStdin   = "standard input"
	fromOptions = "the command line"
)

// protectedModeEnv is the environment variable that sets the default for protected-mode.
const protectedModeEnv = "VEDETTE_PROTECTED_MODE"

// Directives reads the configuration from the file, standard input and the command line, in increasing
// order of precedence.
func (inv Invocation) Directives(stdin io.Reader) ([]conf.Directive, error) {
	var all []conf.Directive
	if mode := os.Getenv(protectedModeEnv); mode != "" {
		ds, err := conf.Parse(protectedModeEnv, "protected-mode "+conf.Quote(mode))
		if err != nil {
			return nil, err
		}
		all = ds
	}
	if _, err := os.Stat(inv.workDir); err == nil {
		all = append(all, conf.Directive{Name: "dir", Args: []string{inv.workDir}})
	}
	if inv.File != "" {
		ds, err := conf.LoadIn(inv.workDir, inv.File)
		if err != nil {
			return nil, err
		}
		all = append(all, ds...)
	}
	if inv.Stdin {
		ds, err := conf.LoadReader(fromStdin, stdin)
		if err != nil {
			return nil, err
		}
		all = append(all, ds...)
	}
	ds, err := conf.ParseIn(inv.workDir, fromOptions, inv.Options)
	if err != nil {
		return nil, err
	}
	return append(all, ds...), nil
}
