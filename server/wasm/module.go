package wasm

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/server/script"
)

// Module is the metadata that a module binary declares.
type Module struct {
	Name     string
	Version  int
	Types    []script.Type
	Commands []*frontend.Doc // in declaration order
}

// descriptionSection names the custom section with the module's description: one line of JSON each for
// the module, its types and its commands.
const descriptionSection = "vedette"

// Limits of a description.
const (
	maxDescriptionLines = 1000
	maxNameLen          = 64
	typeNameLen         = 9    // characters
	maxTypeVersion      = 1023 // limited by the RDB format
)

// Read parses the metadata of a module binary.
func Read(file []byte) (*Module, error) {
	all, err := sections(file)
	if err != nil {
		return nil, err
	}
	return describe(all)
}

func describe(all []section) (*Module, error) {
	var text []byte
	for i := range all {
		if s := &all[i]; s.id == customSection {
			if r := s.reader(); r.name() == descriptionSection && r.err == nil {
				text = append(text, r.bytes(r.left())...)
				text = append(text, '\n')
			}
		}
	}
	if text == nil {
		return nil, fmt.Errorf("the section %q is missing, which describes the module's commands: see vedette module pack", descriptionSection)
	}
	return ReadDescription(text)
}

// ReadDescription parses a module description in JSON Lines format.
func ReadDescription(text []byte) (*Module, error) {
	m, n := new(Module), 0
	for line := range bytes.Lines(text) {
		n++
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		if n > maxDescriptionLines {
			return nil, fmt.Errorf("the description has more than %d lines", maxDescriptionLines)
		}
		if err := m.add(line); err != nil {
			return nil, fmt.Errorf("line %d of the description: %s", n, strings.TrimPrefix(err.Error(), "ERR "))
		}
	}
	switch {
	case m.Name == "":
		return nil, fmt.Errorf(`the description has no line {"module": name, "version": number}`)
	case len(m.Commands) == 0:
		return nil, fmt.Errorf("the description has no command")
	}
	return m, nil
}

// add reads one line.
func (m *Module) add(line []byte) error {
	var head struct {
		Module  *string `json:"module"`
		Type    *string `json:"type"`
		Version int     `json:"version"`
	}
	if err := json.Unmarshal(line, &head); err != nil {
		return err
	}
	switch {
	case head.Module != nil && m.Name != "":
		return fmt.Errorf("duplicate module line")
	case head.Module != nil:
		if !isName(*head.Module) || len(*head.Module) > maxNameLen {
			return fmt.Errorf("a module name must be at most %d letters, digits, '-' or '_'", maxNameLen)
		}
		if head.Version < 0 {
			return fmt.Errorf("a version must not be negative")
		}
		m.Name, m.Version = *head.Module, head.Version
	case head.Type != nil:
		return m.addType(script.Type{Name: *head.Type, Version: head.Version})
	default:
		doc, err := frontend.ReadDoc(line)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(m.Commands, func(d *frontend.Doc) bool { return strings.EqualFold(d.Name, doc.Name) }) {
			return fmt.Errorf("duplicate command %s", doc.Name)
		}
		m.Commands = append(m.Commands, doc)
	}
	return nil
}

func (m *Module) addType(t script.Type) error {
	switch {
	case len(t.Name) != typeNameLen || !isName(t.Name):
		return fmt.Errorf("a type name must be %d letters, digits, '-' or '_'", typeNameLen)
	case t.Version < 0 || t.Version > maxTypeVersion:
		return fmt.Errorf("a type version must be between 0 and %d", maxTypeVersion)
	case slices.ContainsFunc(m.Types, func(o script.Type) bool { return o.Name == t.Name }):
		return fmt.Errorf("duplicate type %s", t.Name)
	}
	m.Types = append(m.Types, t)
	return nil
}

func isName(s string) bool {
	return s != "" && strings.Trim(strings.ToLower(s), "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

// Pack returns a copy of a module binary with its description added or replaced.
func Pack(file, description []byte) ([]byte, error) {
	if _, err := ReadDescription(description); err != nil {
		return nil, err
	}
	all, err := sections(file)
	if err != nil {
		return nil, err
	}
	out := []byte(preamble)
	for i := range all {
		s := &all[i]
		if s.id == customSection && s.reader().name() == descriptionSection {
			continue
		}
		out = appendSection(out, s.id, s.body)
	}
	return appendSection(out, customSection, append(appendName(nil, descriptionSection), description...)), nil
}
