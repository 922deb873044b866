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

// Role is what a process is. The commands of the two differ, but for those about connections.
type Role int

// The roles.
const (
	OfServer Role = iota
	OfSentinel
)

// Doc is a command's line in commands.jsonl.
type Doc struct {
	Summary         string          `json:"-"` // of summaries.txt; "" for commands we do not have
	History         [][2]string     `json:"-"` // of history.txt: versions, and what each brought
	Module          string          `json:"-"` // that brought the command; "": none
	Name            string          `json:"name"`
	Group           string          `json:"group"`
	Since           string          `json:"since"`
	Arity           int             `json:"arity"`
	Flags           []string        `json:"flags"`
	ACL             []string        `json:"acl"`
	Tips            []string        `json:"tips"`
	Complexity      string          `json:"complexity"`
	KeySpecs        []KeySpec       `json:"key_specs"`
	Arguments       json.RawMessage `json:"arguments"` // decoded when COMMAND DOCS asks
	DeprecatedSince string          `json:"deprecated_since"`
	ReplacedBy      string          `json:"replaced_by"`
}

//go:embed commands.jsonl
var descriptions []byte

// summaries has a line for each command: its name, a tab, what it does.
//
//go:embed summaries.txt
var summaries string

// history has a line for each addition to a command: its name, the version, what came.
//
//go:embed history.txt
var history string

// readDocs returns the lines of commands.jsonl, which nobody may change.
var readDocs = sync.OnceValue(func() []Doc {
	var docs []Doc
	for line := range bytes.Lines(descriptions) {
		var d Doc
		if err := json.Unmarshal(line, &d); err != nil {
			panic(fmt.Sprintf("port: commands.jsonl: %v", err))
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

// Docs describes all commands that a role has in Redis or here. Nobody may change them.
func (r Role) Docs() []Doc {
	if r == OfSentinel {
		return sentinelDocs()
	}
	return serverDocs()
}

var (
	serverDocs   = sync.OnceValue(func() []Doc { return docsWith("ONLY_SENTINEL", false) })
	sentinelDocs = sync.OnceValue(func() []Doc { return docsWith("SENTINEL", true) })
)

// docsWith returns the descriptions that have a flag, or that do not have it.
func docsWith(flag string, has bool) (docs []Doc) {
	for _, d := range readDocs() {
		if slices.Contains(d.Flags, flag) == has {
			docs = append(docs, d)
		}
	}
	return docs
}

// fullName is a command's name as replies and ACL rules have it: "config|get".
func (d *Doc) fullName() string { return strings.ToLower(strings.Replace(d.Name, " ", "|", 1)) }

// ACL describes the commands of a role to package acl, those that have no row too: files
// written for Redis name them. [Spec.ID] is a command's number there.
func (r Role) ACL() *acl.Commands {
	if r == OfSentinel {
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
