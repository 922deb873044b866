package command

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/json"
)

// jsonArrayChange returns a jsonChange that applies change to each array matched by the path in
// Args[2]. By default it replies with the new lengths.
func (c *Ctx) jsonArrayChange(event string, change func(d *json.Doc, v json.Value) json.Value) (*jsonChange, error) {
	p, err := jsonPath(c.Args, 2)
	if err != nil {
		return nil, err
	}
	lengths := make(map[int]int)
	return &jsonChange{
		path: p, pathText: c.Args[2], errSuffix: " or not an array", event: event,
		acceptsType: isJSONArray,
		change: func(d *json.Doc, i int, v json.Value) json.Value {
			v = change(d, v)
			lengths[i] = v.Len()
			return v
		},
		reply: func(i int) { c.Out.Int(int64(lengths[i])) },
	}, nil
}

func isJSONArray(t json.Type) bool { return t == json.Array }

// JSON.ARRAPPEND key path value [value ...]
func cmdJSONArrAppend(c *Ctx) error {
	members, err := parseJSONMembers(c.Args[3:])
	if err != nil {
		return err
	}
	ch, err := c.jsonArrayChange("json.arrappend", func(d *json.Doc, v json.Value) json.Value {
		n := v.Len()
		return d.Splice(v, n, n, members)
	})
	if err != nil {
		return err
	}
	ch.added = members
	return ch.run(c, c.Args[1])
}

// JSON.ARRINSERT key path index value [value ...]
func cmdJSONArrInsert(c *Ctx) error {
	at, err := jsonIndex(c.Args[3])
	if err != nil {
		return err
	}
	members, err := parseJSONMembers(c.Args[4:])
	if err != nil {
		return err
	}
	ch, err := c.jsonArrayChange("json.arrinsert", func(d *json.Doc, v json.Value) json.Value {
		i := at
		if i < 0 {
			i += v.Len()
		}
		return d.Splice(v, i, i, members)
	})
	if err != nil {
		return err
	}
	ch.added = members
	ch.check = func(v json.Value) error {
		if n := v.Len(); at > n || at < -n {
			return errJSONIndex
		}
		return nil
	}
	return ch.run(c, c.Args[1])
}

// JSON.ARRTRIM key path start stop
func cmdJSONArrTrim(c *Ctx) error {
	from, err := jsonIndex(c.Args[3])
	if err != nil {
		return err
	}
	to, err := jsonIndex(c.Args[4])
	if err != nil {
		return err
	}
	ch, err := c.jsonArrayChange("json.arrtrim", func(d *json.Doc, v json.Value) json.Value {
		n := v.Len()
		begin, end := max(fromEnd(from, n), 0), min(fromEnd(to, n)+1, n)
		if begin >= end {
			return json.Text([]byte("[]"))
		}
		return d.Splice(d.Splice(v, end, n, nil), 0, begin, nil)
	})
	if err != nil {
		return err
	}
	return ch.run(c, c.Args[1])
}

func fromEnd(i, n int) int {
	if i < 0 {
		return i + n
	}
	return i
}

// JSON.ARRPOP key [FORMAT format] [path [index]]
func cmdJSONArrPop(c *Ctx) error {
	args, format := c.Args[2:], byte('s')
	var err error
	if len(args) > 1 && resp.Is(args[0], "FORMAT") {
		if format, err = jsonFormat(c, args[1]); err != nil {
			return err
		}
		args = args[2:]
	}
	path, at := []byte{'.'}, -1
	if len(args) > 0 {
		path = args[0]
	}
	if len(args) > 1 {
		if at, err = jsonIndex(args[1]); err != nil {
			return err
		}
	}
	if len(args) > 2 {
		return resp.Errorf("ERR wrong number of arguments for 'json.arrpop' command")
	}
	p, err := jsonPath([][]byte{path}, 0)
	if err != nil {
		return err
	}
	popped := make(map[int][]byte)
	ch := jsonChange{
		path: p, pathText: path, errSuffix: " or not an array", event: "json.arrpop",
		acceptsType: isJSONArray,
		change: func(d *json.Doc, i int, v json.Value) json.Value {
			n := v.Len()
			if n == 0 {
				return v
			}
			k := min(max(fromEnd(at, n), 0), n-1)
			element, _ := v.At(k)
			popped[i] = element.AppendTo(nil)
			return d.Splice(v, k, k+1, nil)
		},
		changed: func(i int) bool { return popped[i] != nil },
		reply: func(i int) {
			if popped[i] == nil {
				c.Out.Null()
			} else {
				c.jsonFormatted(json.Text(popped[i]), format)
			}
		},
	}
	if err = ch.run(c, c.Args[1]); c.Dirty() > 0 && len(args) < len(c.Args)-2 {
		c.Effect(append(c.Args[:2:2], args...)...) // replication uses RESP2, which has no FORMAT
	}
	return err
}

// JSON.ARRINDEX key path value [start [stop]]
func cmdJSONArrIndex(c *Ctx) error {
	if len(c.Args) > 6 {
		return resp.Errorf("ERR wrong number of arguments for 'json.arrindex' command")
	}
	text, err := parseJSON(c.Args[3])
	if err != nil {
		return err
	}
	var limits [2]int
	for i, arg := range c.Args[4:] {
		if limits[i], err = jsonIndex(arg); err != nil {
			return err
		}
	}
	p, err := jsonPath(c.Args, 2)
	if err != nil {
		return err
	}
	root, exists, err := c.readJSON(c.Args[1])
	if err != nil {
		return err
	}
	if !exists {
		return errJSONNoKey
	}
	r := jsonRead{path: p,
		each: func(v json.Value) error {
			if v.Type() != json.Array {
				return errJSONValueType("array", v)
			}
			c.Out.Int(int64(elementIndex(v, json.Text(text), limits[0], limits[1])))
			return nil
		},
		missing: func() error { return errJSONPath(c.Args[2], "") },
	}
	return r.run(c, root)
}

// elementIndex returns the first index of wanted in array[from:to], or -1. If to is 0, it searches to
// the end.
func elementIndex(array, wanted json.Value, from, to int) int {
	n := array.Len()
	if to == 0 || to > n {
		to = n
	}
	from, to = max(fromEnd(from, n), 0), fromEnd(to, n)
	found := -1
	array.Each(func(i int, _ []byte, v json.Value) bool {
		if i >= from && i < to && json.Equal(v, wanted) {
			found = i
		}
		return found < 0 && i < to
	})
	return found
}

func jsonIndex(arg []byte) (int, error) {
	n, ok := resp.ParseInt(arg)
	if !ok {
		return 0, resp.Errorf("Couldn't parse as integer")
	}
	return int(max(min(n, 1<<40), -1<<40)), nil
}
