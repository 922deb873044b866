package command

import (
	"bytes"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/json"
)

// jsonGetOptions holds the options of JSON.GET.
type jsonGetOptions struct {
	layout json.Layout
	format byte // 's': JSON text, 'e': RESP3 types, '1': RESP3 types for scalars only
	paths  [][]byte
}

// maxLayoutLen is the maximum length of the INDENT, NEWLINE and SPACE values, in bytes.
const maxLayoutLen = 64

func parseJSONGet(c *Ctx) (o jsonGetOptions, err error) {
	o.format = 's'
	args := c.Args[2:]
	for len(args) > 0 {
		var target *[]byte
		switch {
		case resp.Is(args[0], "INDENT"):
			target = &o.layout.Indent
		case resp.Is(args[0], "NEWLINE"):
			target = &o.layout.Newline
		case resp.Is(args[0], "SPACE"):
			target = &o.layout.Space
		case resp.Is(args[0], "NOESCAPE"):
			args = args[1:]
			continue
		case resp.Is(args[0], "FORMAT"):
		default:
			o.paths = append(o.paths, args[0])
			args = args[1:]
			continue
		}
		if len(args) < 2 {
			return o, resp.ErrSyntax
		}
		if len(args[1]) > maxLayoutLen && target != nil {
			return o, resp.Errorf("ERR %s takes up to %d bytes", bytes.ToUpper(args[0]), maxLayoutLen)
		}
		if target != nil {
			*target = args[1]
		} else if o.format, err = jsonFormat(c, args[1]); err != nil {
			return o, err
		}
		args = args[2:]
	}
	return o, nil
}

func jsonFormat(c *Ctx, word []byte) (byte, error) {
	// Accept FORMAT from the master even in RESP2, because older masters propagate the option.
	if !c.Out.RESP3 && !c.Obey {
		return 0, resp.Errorf("ERR FORMAT argument is not supported on RESP2")
	}
	switch {
	case resp.Is(word, "STRING"), resp.Is(word, "JSON"):
		return 's', nil
	case resp.Is(word, "EXPAND"):
		return 'e', nil
	case resp.Is(word, "EXPAND1"):
		return '1', nil
	}
	return 0, resp.Errorf("ERR wrong JSON format: STRING, JSON, EXPAND or EXPAND1")
}

// JSON.GET key [INDENT indent] [NEWLINE newline] [SPACE space] [FORMAT format] [path ...]
func cmdJSONGet(c *Ctx) error {
	root, exists, err := c.readJSON(c.Args[1])
	if err != nil {
		return err
	}
	if len(c.Args) == 2 && exists {
		c.jsonBulk(root)
		return nil
	}
	o, err := parseJSONGet(c)
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Null()
		return nil
	}
	if o.format != 's' {
		return c.jsonExpanded(root, &o)
	}
	text, err := o.text(c, c.Scratch[:0], root)
	if err != nil {
		return err
	}
	c.Scratch = text
	if !o.layout.Plain() {
		if text = o.layout.Append(nil, json.Text(text)); len(text) > json.TextLimit {
			return errJSONReplyTooLarge
		}
	}
	c.Out.Bulk(text)
	return nil
}

// jsonBulk writes v as JSON text in a bulk string.
func (c *Ctx) jsonBulk(v json.Value) {
	b := append(c.Out.Buf, '$')
	b = strconv.AppendInt(b, int64(v.Size()), 10)
	b = v.AppendTo(append(b, '\r', '\n'))
	c.Out.Buf = append(b, '\r', '\n')
}

// text appends the JSON.GET result to dst: the result of a single path, or an object keyed by path if
// there are several.
func (o *jsonGetOptions) text(c *Ctx, dst []byte, root json.Value) ([]byte, error) {
	if len(o.paths) <= 1 {
		p, err := jsonQuery(o.paths, 0)
		if err != nil {
			return dst, err
		}
		return appendJSONMatches(dst, p, o.paths, root, p.Legacy)
	}
	paths := make([]*json.Path, len(o.paths))
	firstOnly := true // if all paths are legacy, each returns only its first match
	for i, text := range o.paths {
		if p, err := json.ParseQuery(text); err == nil { // invalid paths are skipped
			paths[i] = p
			firstOnly = firstOnly && p.Legacy
		}
	}
	dst = append(dst, '{')
	seen := make(map[string]bool)
	for i, p := range paths {
		if p == nil || seen[string(o.paths[i])] {
			continue
		}
		seen[string(o.paths[i])] = true
		if err := c.chargeJSONScan(i, p, root); err != nil {
			return dst, err
		}
		if dst[len(dst)-1] != '{' {
			dst = append(dst, ',')
		}
		dst = append(json.Quote(dst, o.paths[i]), ':')
		var err error
		if dst, err = appendJSONMatches(dst, p, o.paths[i:], root, firstOnly); err != nil {
			return dst, err
		}
		if len(dst) > json.TextLimit {
			return dst, errJSONReplyTooLarge
		}
	}
	return append(dst, '}'), nil
}

// errJSONReplyTooLarge is returned when a reply exceeds the size limit, which can happen because a
// value is repeated for every path that matches it.
var errJSONReplyTooLarge = resp.Errorf("ERR the reply would be larger than %d MB", json.TextLimit>>20)

// appendJSONMatches appends the first match, or all of them as an array.
func appendJSONMatches(dst []byte, p *json.Path, text [][]byte, root json.Value, firstOnly bool) ([]byte, error) {
	if firstOnly {
		v, ok, err := p.First(root)
		if err != nil {
			return dst, resp.Errorf("ERR %v", err)
		}
		if !ok {
			return dst, errJSONPath(text[0], "")
		}
		return v.AppendTo(dst), nil
	}
	dst = append(dst, '[')
	begin := len(dst)
	err := p.Each(root, func(_ json.Place, v json.Value) bool {
		if len(dst) > begin {
			dst = append(dst, ',')
		}
		dst = v.AppendTo(dst)
		return len(dst) < json.TextLimit
	})
	if err != nil {
		return dst, resp.Errorf("ERR %v", err)
	}
	if len(dst) >= json.TextLimit {
		return dst, errJSONReplyTooLarge
	}
	return append(dst, ']'), nil
}

// jsonExpanded replies with one array per path, containing the matches as RESP3 types.
func (c *Ctx) jsonExpanded(root json.Value, o *jsonGetOptions) error {
	if len(o.paths) == 0 {
		o.paths = [][]byte{{'$'}}
	}
	paths := make([]*json.Path, len(o.paths))
	for i := range paths {
		var err error
		if paths[i], err = jsonQuery(o.paths, i); err != nil {
			return err
		}
		if err := c.chargeJSONScan(i, paths[i], root); err != nil {
			return err
		}
	}
	from := len(c.Out.Buf)
	c.Out.Array(len(paths))
	for _, p := range paths {
		if err := c.jsonArray(p, root, func(v json.Value) {
			c.jsonFormatted(v, o.format)
		}); err != nil {
			c.Out.Buf = c.Out.Buf[:from]
			return err
		}
		if len(c.Out.Buf)-from > json.TextLimit {
			c.Out.Buf = c.Out.Buf[:from]
			return errJSONReplyTooLarge
		}
	}
	return nil
}

// jsonFormatted writes v according to the FORMAT option.
func (c *Ctx) jsonFormatted(v json.Value, format byte) {
	if format == 's' || format == '1' && v.IsContainer() {
		c.jsonBulk(v)
	} else {
		c.jsonNative(v)
	}
}

// jsonNative writes v using the corresponding RESP3 types.
func (c *Ctx) jsonNative(v json.Value) {
	switch v.Type() {
	case json.Null:
		c.Out.Null()
	case json.Boolean:
		c.Out.Bool(v.IsTrue())
	case json.Integer, json.Number:
		c.jsonNumber(v)
	case json.String:
		c.Out.Bulk(v.AppendString(nil))
	case json.Array:
		c.Out.Array(v.Len())
		v.Each(func(_ int, _ []byte, e json.Value) bool { c.jsonNative(e); return true })
	case json.Object:
		c.Out.Map(v.Len())
		v.Each(func(_ int, name []byte, e json.Value) bool {
			c.Out.Bulk(json.Text(name).AppendString(nil))
			c.jsonNative(e)
			return true
		})
	}
}

// jsonNumber replies with an integer, or with a double.
func (c *Ctx) jsonNumber(v json.Value) {
	if v.Type() == json.Integer {
		if n, ok := resp.ParseInt(v.AppendTo(nil)); ok {
			c.Out.Int(n)
			return
		}
	}
	c.Out.Double(v.Float())
}

// JSON.MGET key [key ...] path
func cmdJSONMGet(c *Ctx) error {
	last := len(c.Args) - 1
	p, err := jsonQuery(c.Args, last)
	if err != nil {
		return err
	}
	from := len(c.Out.Buf)
	c.Out.Array(last - 1)
	for i, key := range c.Args[1:last] {
		c.prefetch(i+1, 1)
		root, exists, err := c.readJSON(key)
		if err != nil || !exists {
			c.Out.Null()
			continue
		}
		if err := c.chargeJSONScan(i, p, root); err != nil {
			return err
		}
		if len(c.Out.Buf)-from > json.TextLimit {
			return errJSONReplyTooLarge
		}
		text, err := appendJSONMatches(c.Scratch[:0], p, c.Args[last:], root, p.Legacy)
		if c.Scratch = text; err != nil {
			c.Out.Null()
			continue
		}
		c.Out.Bulk(text)
	}
	return nil
}

// JSON.TYPE key [path]
func cmdJSONType(c *Ctx) error {
	if c.Out.RESP3 {
		c.Out.Array(1)
	}
	from := len(c.Out.Buf)
	root, exists, err := c.readJSON(c.Args[1])
	if err == nil && !exists {
		c.Out.Null()
		return nil
	}
	var p *json.Path
	if err == nil {
		p, err = jsonPath(c.Args, 2)
	}
	if err == nil {
		r := jsonRead{path: p, missing: func() error { c.Out.Null(); return nil }, each: func(v json.Value) error {
			c.Out.BulkString(v.Type().String())
			return nil
		}}
		err = r.run(c, root)
	}
	if err != nil && c.Out.RESP3 {
		c.Out.Buf = c.Out.Buf[:from-len("*1\r\n")]
	}
	return err
}

// JSON.RESP key [path]
func cmdJSONResp(c *Ctx) error {
	root, exists, err := c.readJSON(c.Args[1])
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Null()
		return nil
	}
	p, err := jsonQuery(c.Args, 2)
	if err != nil {
		return err
	}
	r := jsonRead{
		path:    p,
		each:    func(v json.Value) error { c.jsonNested(v); return nil },
		missing: func() error { return errJSONPath(c.Args[2], "") },
	}
	return r.run(c, root)
}

// jsonNested writes v in the JSON.RESP format: containers become arrays whose first element is "[" or
// "{".
func (c *Ctx) jsonNested(v json.Value) {
	switch v.Type() {
	case json.Boolean:
		c.Out.Status(string(v.AppendTo(nil)))
	case json.Integer:
		c.jsonNumber(v)
	case json.Number:
		if c.Out.RESP3 {
			c.Out.Double(v.Float())
		} else {
			c.jsonBulk(v)
		}
	case json.Array:
		c.Out.Array(1 + v.Len())
		c.Out.Status("[")
		v.Each(func(_ int, _ []byte, e json.Value) bool { c.jsonNested(e); return true })
	case json.Object:
		c.Out.Array(1 + 2*v.Len())
		c.Out.Status("{")
		v.Each(func(_ int, name []byte, e json.Value) bool {
			c.Out.Bulk(json.Text(name).AppendString(nil))
			c.jsonNested(e)
			return true
		})
	default:
		c.jsonNative(v)
	}
}

// JSON.DEBUG MEMORY key [path]
func cmdJSONDebug(c *Ctx) error {
	if resp.Is(c.Args[1], "HELP") && len(c.Args) == 2 {
		c.Out.Array(2)
		c.Out.BulkString("MEMORY <key> [path] - reports memory usage")
		c.Out.BulkString("HELP                - this message")
		return nil
	}
	if !resp.Is(c.Args[1], "MEMORY") {
		return resp.Errorf("ERR unknown subcommand - try `JSON.DEBUG HELP`")
	}
	if len(c.Args) < 3 || len(c.Args) > 4 {
		return resp.Errorf("ERR wrong number of arguments for 'json.debug' command")
	}
	p, err := jsonPath(c.Args, 3)
	if err != nil {
		return err
	}
	e, exists := c.Look(c.Args[2])
	switch {
	case !exists && p.Legacy:
		c.Out.Int(0)
		return nil
	case !exists:
		c.Out.Array(0)
		return nil
	}
	if _, _, err := c.findJSON(c.Args[2]); err != nil {
		return err
	}
	r := jsonRead{
		path: p,
		each: func(v json.Value) error {
			if p.Root() {
				c.Out.Int(e.MemoryUsage(0))
			} else {
				c.Out.Int(int64(v.Size()))
			}
			return nil
		},
		missing: func() error { return errJSONPath(c.Args[3], "") },
	}
	return r.run(c, documentOf(e))
}
