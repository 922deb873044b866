package command

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
)

// Command metadata, as COMMAND INFO and COMMAND DOCS report it.
//
// Deprecated: Use the fields and methods of [Command].
type (
	Doc         = frontend.Doc
	KeySpec     = frontend.KeySpec
	BeginSearch = frontend.BeginSearch
	FindKeys    = frontend.FindKeys
	KeyRef      = frontend.KeyRef
)

// Command flags that only COMMAND INFO reports.
//
// Deprecated: No command handler depends on them.
const (
	Module               = frontend.Module
	Blocking             = frontend.Blocking
	Sentinel             = frontend.Sentinel
	OnlySentinel         = frontend.OnlySentinel
	TouchesArbitraryKeys = frontend.TouchesArbitraryKeys
)

// ACLCommands returns the commands that ACL rules may name, including unimplemented ones.
//
// Deprecated: Send ACL CAT to a server.
func ACLCommands() *acl.Commands { return frontend.RoleServer.ACL() }

// Names returns the names of the commands in [ACLCommands] as ACL rules spell them, such as
// "config|get".
//
// Deprecated: Send COMMAND LIST to a server.
func Names() (names []string) {
	for _, d := range frontend.RoleServer.Docs() {
		names = append(names, strings.ToLower(strings.Replace(d.Name, " ", "|", 1)))
	}
	return names
}
