package deployfile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// A shape is a kind of value: its JSON Schema, and the function that stores it. Scalars are read as the text
// that was typed, so YAML's guesses about yes, 010 or 1e3 have no effect.
type shape struct {
	schema object
	store  func(*yaml.Node) error
}

type object = map[string]any

// Error is an error at a line of the file.
type Error struct {
	Line int
	Err  error
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

// at gives err the line of n, unless it has one.
func at(n *yaml.Node, err error) error {
	if _, placed := errors.AsType[*Error](err); err == nil || placed {
		return err
	}
	return &Error{n.Line, err}
}

func (s shape) read(n *yaml.Node) error { return at(n, s.store(cmp.Or(n.Alias, n))) }

// then returns s with a check that follows it.
func (s shape) then(check func() error) shape {
	return shape{s.schema, func(n *yaml.Node) error {
		if err := s.store(n); err != nil {
			return err
		}
		return check()
	}}
}

func isEmpty(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

func scalar(store func(string) error) shape {
	return shape{object{"type": []string{"string", "number", "boolean"}}, func(n *yaml.Node) error {
		value := strings.TrimSpace(n.Value)
		switch {
		case n.Kind != yaml.ScalarNode:
			return errors.New("expected a single value; quote text that has brackets, braces or a colon")
		case isEmpty(n):
			return errors.New(`the value is missing; write "" for an empty one`)
		case !strings.HasPrefix(n.ShortTag(), "!!"):
			return errors.New("quote a value that begins with !")
		case strings.ContainsFunc(value, unicode.IsControl):
			return errors.New("the value has a line break or another control character")
		}
		return store(value)
	}}
}

func text(to *string) shape { return scalar(func(s string) error { *to = s; return nil }) }

func port(to *int, lowest int) shape { return number(to, "a port", lowest, 65535) }

func number(to *int, what string, lowest, highest int) shape {
	return shape{object{"type": "integer", "minimum": lowest, "maximum": highest}, scalar(func(s string) (err error) {
		if *to, err = strconv.Atoi(s); err != nil || *to < lowest || *to > highest {
			return fmt.Errorf("expected %s from %d to %d; got %q", what, lowest, highest, s)
		}
		return nil
	}).store}
}

func parseBool(s string) (value, ok bool) {
	i := slices.Index([]string{"true", "yes", "on", "false", "no", "off"}, strings.ToLower(s))
	return i >= 0 && i < 3, i >= 0
}

func boolean(to *bool) shape {
	return shape{object{"enum": []any{true, false, "yes", "no"}}, scalar(func(s string) error {
		var ok bool
		if *to, ok = parseBool(s); !ok {
			return fmt.Errorf("expected true or false; got %q", s)
		}
		return nil
	}).store}
}

// list also accepts a single item.
func list(item shape) shape {
	return shape{object{"anyOf": []any{object{"type": []string{"array", "null"}, "items": item.schema}, item.schema}}, func(n *yaml.Node) error {
		if n.Kind != yaml.SequenceNode && !isEmpty(n) {
			return item.read(n)
		}
		for _, element := range n.Content {
			if err := item.read(element); err != nil {
				return err
			}
		}
		return nil
	}}
}

// mapping has keys that the operator chooses. schema is added to that of any mapping.
func mapping(schema object, valueOf func(key string) (shape, error)) shape {
	schema["type"] = []string{"object", "null"}
	return shape{schema, func(n *yaml.Node) error {
		if n.Kind != yaml.MappingNode && !isEmpty(n) {
			return errors.New(`expected lines of the form "key: value", with a space after the colon`)
		}
		lines := map[string]int{}
		for pair := range slices.Chunk(n.Content, 2) {
			key := pair[0]
			if first, repeated := lines[key.Value]; repeated {
				return at(key, fmt.Errorf("%q is already given in line %d", key.Value, first))
			}
			lines[key.Value] = key.Line
			value, err := valueOf(key.Value)
			if err == nil {
				err = value.read(pair[1])
			}
			if err != nil {
				return at(key, err)
			}
		}
		return nil
	}}
}

// A field is a key of a record.
type field struct {
	key, description string
	shape
}

// record is a mapping with fixed keys.
func record(fields ...field) shape {
	var keys []string
	properties := object{}
	for _, f := range fields {
		schema := maps.Clone(f.schema)
		keys, schema["description"], properties[f.key] = append(keys, f.key), f.description, schema
	}
	return mapping(object{"properties": properties, "additionalProperties": false}, func(key string) (shape, error) {
		if i := slices.Index(keys, key); i >= 0 {
			return fields[i].shape, nil
		}
		return shape{}, unknown("key", key, keys, "the keys at this level are "+strings.Join(keys, ", "))
	})
}

func unknown(what, typed string, known []string, otherwise string) error {
	if near := conf.Nearest(typed, known); near != "" {
		otherwise = fmt.Sprintf("did you mean %q?", near)
	}
	return fmt.Errorf("unknown %s %q; %s", what, typed, otherwise)
}
