package frontend

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/vedette-ha/vedette/internal/acl"
)

// Role selects the command set of a data server or a sentinel.
type Role int

// The roles.
const (
	RoleServer Role = iota
	RoleSentinel
)

// Doc is a command's metadata from commands.jsonl.
type Doc struct {
	Summary         string          `json:"-"` // from summaries.txt; empty if unimplemented
	History         [][2]string     `json:"-"` // version and change, from history.txt
	Module          string          `json:"-"` // providing module, if any
	Name            string          `json:"name"`
	Group           string          `json:"group"`
	Since           string          `json:"since"`
	Arity           int             `json:"arity"`
	Flags           []string        `json:"flags"`
	ACL             []string        `json:"acl"`
	Tips            []string        `json:"tips"`
	Complexity      string          `json:"complexity"`
	KeySpecs        []KeySpec       `json:"key_specs"`
	Arguments       json.RawMessage `json:"arguments"` // decoded lazily by COMMAND DOCS
	DeprecatedSince string          `json:"deprecated_since"`
	ReplacedBy      string          `json:"replaced_by"`
}

//go:embed commands.jsonl
var descriptions []byte

// summaries has a line for each command: its name, a tab, what it does.
//
//go:embed summaries.txt
var summaries string

// history has one tab-separated line per change: command, version and description.
//
//go:embed history.txt
var history string

// readDocs parses the embedded command metadata once. The result must not be modified.
var readDocs = sync.OnceValue(func() []Doc {
	var docs []Doc
	for line := range bytes.Lines(descriptions) {
		var d Doc
		if err := json.Unmarshal(line, &d); err != nil {
			panic(fmt.Sprintf("frontend: commands.jsonl: %v", err))
		}
		docs = append(docs, d)
	}
	byName := make(map[string]string)
	for line := range strings.Lines(summaries) {
		name, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		byName[name] = text
	}
	additions := make(map[string][][2]string)
	for line := range strings.Lines(history) {
		name, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		version, text, _ := strings.Cut(rest, "\t")
		additions[name] = append(additions[name], [2]string{version, text})
	}
	for i := range docs {
		docs[i].Summary, docs[i].History = byName[docs[i].Name], additions[docs[i].Name]
	}
	return docs
})

// Docs returns the metadata of the role's commands, including unimplemented Redis commands. The result
// must not be modified.
func (r Role) Docs() []Doc {
	if r == RoleSentinel {
		return sentinelDocs()
	}
	return serverDocs()
}

var (
	serverDocs   = sync.OnceValue(func() []Doc { return docsWith("ONLY_SENTINEL", false) })
	sentinelDocs = sync.OnceValue(func() []Doc { return docsWith("SENTINEL", true) })
)

// docsWith returns the commands with flag if has is true, and those without it otherwise.
func docsWith(flag string, has bool) (docs []Doc) {
	for _, d := range readDocs() {
		if slices.Contains(d.Flags, flag) == has {
			docs = append(docs, d)
		}
	}
	return docs
}

// fullName returns the name used in replies and ACL rules, such as "config|get".
func (d *Doc) fullName() string { return strings.ToLower(strings.Replace(d.Name, " ", "|", 1)) }

// ACL returns the role's ACL command table, indexed by [Spec.ID]. It includes unimplemented commands,
// because ACL files written for Redis refer to them.
func (r Role) ACL() *acl.Commands {
	if r == RoleSentinel {
		return sentinelACL()
	}
	return serverACL()
}

var (
	serverACL   = sync.OnceValue(func() *acl.Commands { return aclOf(serverDocs()) })
	sentinelACL = sync.OnceValue(func() *acl.Commands { return aclOf(sentinelDocs()) })
)

func aclOf(docs []Doc) *acl.Commands {
	list := make([]acl.Command, len(docs))
	for i := range docs {
		spec := specOf(i, &docs[i])
		list[i] = acl.Command{Name: spec.Full, Open: spec.Has(NoAuth)}
		for _, word := range spec.Categories() {
			list[i].Categories = append(list[i].Categories, strings.TrimPrefix(word, "@"))
		}
	}
	return acl.NewCommands(list)
}
