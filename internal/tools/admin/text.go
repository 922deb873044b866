package admin

import (
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Printable is [resp.Printable], for those who show a deployment.
func Printable(s string) string { return resp.Printable(s) }

// ShellWord quotes a name so that a command with it can be pasted.
func ShellWord(s string) string { return diagnosis.ShellQuote(s) }
