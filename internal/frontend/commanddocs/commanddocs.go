// Package commanddocs encodes the COMMAND DOCS reply from metadata supplied by the caller.
//
// Source: https://redis.io/docs/latest/commands/command-docs/
package commanddocs

import (
	"encoding/json"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Doc describes one command. Empty fields are omitted from the reply.
type Doc struct {
	Name            string          // full name, such as "config|get"
	Summary         string          // one sentence
	Since           string          // version that introduced the command
	Group           string          // words joined by _ or -
	Complexity      string          // in big O notation
	Module          string          // providing module, if any
	DeprecatedSince string          // version that deprecated the command
	ReplacedBy      string          // Markdown
	History         [][2]string     // pairs of version and change
	Arguments       json.RawMessage // in the format of Redis's command JSON files
	Subs            []Doc
}

// argument is one node of the tree of arguments.
type argument struct {
	Name            string     `json:"name"`
	Type            string     `json:"type"`
	KeySpecIndex    *int       `json:"key_spec_index"`
	Token           string     `json:"token"`
	Since           string     `json:"since"`
	DeprecatedSince string     `json:"deprecated_since"`
	Optional        bool       `json:"optional"`
	Multiple        bool       `json:"multiple"`
	MultipleToken   bool       `json:"multiple_token"`
	Arguments       []argument `json:"arguments"`
}

// Write writes a map from names to descriptions.
func Write(o *resp.Writer, docs []Doc) {
	o.Map(len(docs))
	for i := range docs {
		o.BulkString(docs[i].Name)
		docs[i].write(o)
	}
}

func (d *Doc) write(o *resp.Writer) {
	var m pendingMap
	m.text("summary", d.Summary)
	m.text("since", d.Since)
	m.text("group", strings.ReplaceAll(d.Group, "_", "-"))
	m.text("complexity", d.Complexity)
	m.text("module", d.Module)
	if d.DeprecatedSince != "" {
		m.words("doc_flags", []string{"deprecated"})
	}
	m.text("deprecated_since", d.DeprecatedSince)
	m.text("replaced_by", d.ReplacedBy)
	if len(d.History) > 0 {
		m.add("history", func(o *resp.Writer) { writeHistory(o, d.History) })
	}
	var args []argument
	if json.Unmarshal(d.Arguments, &args) == nil && len(args) > 0 {
		m.add("arguments", func(o *resp.Writer) { writeArguments(o, args) })
	}
	if len(d.Subs) > 0 {
		m.add("subcommands", func(o *resp.Writer) { Write(o, d.Subs) })
	}
	m.write(o)
}

func writeHistory(o *resp.Writer, history [][2]string) {
	o.Set(len(history))
	for _, h := range history {
		o.Array(2)
		o.BulkString(h[0])
		o.BulkString(h[1])
	}
}

func writeArguments(o *resp.Writer, args []argument) {
	o.Array(len(args))
	for i := range args {
		a := &args[i]
		var m pendingMap
		m.text("name", a.Name)
		m.text("type", a.Type)
		if a.KeySpecIndex != nil {
			m.add("key_spec_index", func(o *resp.Writer) { o.Int(int64(*a.KeySpecIndex)) })
		}
		m.text("token", a.Token)
		m.text("since", a.Since)
		m.text("deprecated_since", a.DeprecatedSince)
		if flags := a.flags(); len(flags) > 0 {
			m.words("flags", flags)
		}
		if len(a.Arguments) > 0 {
			m.add("arguments", func(o *resp.Writer) { writeArguments(o, a.Arguments) })
		}
		m.write(o)
	}
}

func (a *argument) flags() []string {
	var words []string
	if a.Optional {
		words = append(words, "optional")
	}
	if a.Multiple {
		words = append(words, "multiple")
	}
	if a.MultipleToken {
		words = append(words, "multiple_token")
	}
	return words
}

// pendingMap collects the entries of a RESP map, whose length must be written first.
type pendingMap []func(*resp.Writer)

func (m *pendingMap) add(name string, write func(*resp.Writer)) {
	*m = append(*m, func(o *resp.Writer) {
		o.BulkString(name)
		write(o)
	})
}

func (m *pendingMap) text(name, value string) {
	if value != "" {
		m.add(name, func(o *resp.Writer) { o.BulkString(value) })
	}
}

func (m *pendingMap) words(name string, words []string) {
	m.add(name, func(o *resp.Writer) {
		o.Set(len(words))
		for _, w := range words {
			o.Status(w)
		}
	})
}

func (m pendingMap) write(o *resp.Writer) {
	o.Map(len(m))
	for _, f := range m {
		f(o)
	}
}
