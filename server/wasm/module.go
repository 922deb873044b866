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

// Module is what a file says of itself.
type Module struct {
	Name     string
	Version  int
	Types    []script.Type
	Commands []*frontend.Doc // in the order of the file
}

// descriptionSection has the lines of a description: JSON for the module, for each type and for
// each command.
const descriptionSection = "vedette"

// Limits of a description.
const (
	mostLines = 1000
	nameMost  = 64
	typeName  = 9    // letters
	lastType  = 1023 // version, as files have it
)

// Read reads what a module's file says of itself.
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

// ReadDescription reads the lines that describe a module.
func ReadDescription(text []byte) (*Module, error) {
	m, n := new(Module), 0
	for line := range bytes.Lines(text) {
		n++
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		if n > mostLines {
			return nil, fmt.Errorf("the description has more than %d lines", mostLines)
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
		return fmt.Errorf("the module has a name already")
	case head.Module != nil:
		if !isName(*head.Module) || len(*head.Module) > nameMost {
			return fmt.Errorf("a module's name has at most %d letters, digits, '-' and '_'", nameMost)
		}
		if head.Version < 0 {
			return fmt.Errorf("a version is not negative")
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
			return fmt.Errorf("the command %s comes twice", doc.Name)
		}
		m.Commands = append(m.Commands, doc)
	}
	return nil
}

func (m *Module) addType(t script.Type) error {
	switch {
	case len(t.Name) != typeName || !isName(t.Name):
		return fmt.Errorf("a type's name has %d letters, digits, '-' and '_'", typeName)
	case t.Version < 0 || t.Version > lastType:
		return fmt.Errorf("a type's version is a number from 0 to %d", lastType)
	case slices.ContainsFunc(m.Types, func(o script.Type) bool { return o.Name == t.Name }):
		return fmt.Errorf("the type %s comes twice", t.Name)
	}
	m.Types = append(m.Types, t)
	return nil
}

func isName(s string) bool {
	return s != "" && strings.Trim(strings.ToLower(s), "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

// Pack returns a module's file with another description.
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
