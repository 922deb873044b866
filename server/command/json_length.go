package command

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/json"
)

// JSON commands for lengths and object keys, and JSON.STRAPPEND.

// jsonLength implements the JSON length commands and JSON.OBJKEYS. It calls reply for each match of
// type want.
func (c *Ctx) jsonLength(want json.Type, errSuffix string, wrongType bool, reply func(v json.Value)) error {
	p, err := jsonPath(c.Args, 2)
	if err != nil {
		return err
	}
	root, exists, err := c.readJSON(c.Args[1])
	if err != nil {
		return err
	}
	if !exists {
		if !p.Legacy {
			return errJSONNoKey
		}
		c.Out.Null()
		return nil
	}
	var text []byte
	if len(c.Args) > 2 {
		text = c.Args[2]
	}
	r := jsonRead{path: p,
		each: func(v json.Value) error {
			if v.Type() == want {
				reply(v)
				return nil
			}
			if wrongType {
				return errJSONValueType(want.String(), v)
			}
			return errJSONPath(text, errSuffix)
		},
		missing: func() error {
			if want == json.Object {
				c.Out.Null()
				return nil
			}
			return errJSONPath(text, errSuffix)
		},
	}
	return r.run(c, root)
}

// JSON.STRLEN key [path]
func cmdJSONStrLen(c *Ctx) error {
	return c.jsonLength(json.String, "", true, func(v json.Value) { c.Out.Int(int64(v.StringLen())) })
}

// JSON.OBJLEN key [path]
func cmdJSONObjLen(c *Ctx) error {
	return c.jsonLength(json.Object, "", true, func(v json.Value) { c.Out.Int(int64(v.Len())) })
}

// JSON.OBJKEYS key [path]
func cmdJSONObjKeys(c *Ctx) error {
	return c.jsonLength(json.Object, " or not an object", false, func(v json.Value) {
		c.Out.Array(v.Len())
		v.Each(func(_ int, name []byte, _ json.Value) bool {
			c.Out.Bulk(json.Text(name).AppendString(nil))
			return true
		})
	})
}

// JSON.ARRLEN key [path]
func cmdJSONArrLen(c *Ctx) error {
	return c.jsonLength(json.Array, " or not an array", false, func(v json.Value) { c.Out.Int(int64(v.Len())) })
}

// JSON.STRAPPEND key [path] value
func cmdJSONStrAppend(c *Ctx) error {
	if len(c.Args) > 4 {
		return resp.Errorf("ERR wrong number of arguments for 'json.strappend' command")
	}
	last := len(c.Args) - 1
	path := []byte{'.'}
	if last == 3 {
		path = c.Args[2]
	}
	p, err := jsonPath([][]byte{path}, 0)
	if err != nil {
		return err
	}
	suffix, err := parseJSONOperand(c.Args[last])
	if err != nil {
		return err
	}
	if t := json.Text(suffix).Type(); t != json.String {
		return errJSONValueType("string", json.Text(suffix))
	}
	suffixLen := json.Text(suffix).StringLen()
	var lengths []int
	ch := jsonChange{
		path: p, pathText: path, errSuffix: " or not a string", event: "json.strappend", added: suffix,
		acceptsType: func(t json.Type) bool { return t == json.String },
		check: func(v json.Value) error {
			lengths = append(lengths, v.StringLen()+suffixLen)
			if int64(lengths[len(lengths)-1]) > c.Opt.ProtoMaxBulkLen {
				return errTooLong
			}
			return nil
		},
		change: func(_ *json.Doc, _ int, v json.Value) json.Value {
			text := v.AppendTo(make([]byte, 0, v.Size()+len(suffix)))
			return json.Text(append(text[:len(text)-1], suffix[1:]...))
		},
		reply: func(i int) { c.Out.Int(int64(lengths[i])) },
	}
	return ch.run(c, c.Args[1])
}
