package command

import (
	"bytes"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/json"
)

// JSONCommands returns the JSON commands. See https://redis.io/docs/latest/commands/?group=json
func JSONCommands() []Row {
	return []Row{
		{Name: "JSON.GET", Run: cmdJSONGet},
		{Name: "JSON.MGET", Run: cmdJSONMGet},
		{Name: "JSON.TYPE", Run: cmdJSONType},
		{Name: "JSON.RESP", Run: cmdJSONResp},
		{Name: "JSON.DEBUG", Run: cmdJSONDebug},
		{Name: "JSON.SET", Run: cmdJSONSet},
		{Name: "JSON.MSET", Run: cmdJSONMSet},
		{Name: "JSON.MERGE", Run: cmdJSONMerge},
		{Name: "JSON.DEL", Run: cmdJSONDel},
		{Name: "JSON.FORGET", Run: cmdJSONDel},
		{Name: "JSON.CLEAR", Run: cmdJSONClear},
		{Name: "JSON.NUMINCRBY", Run: cmdJSONNumIncrBy},
		{Name: "JSON.NUMMULTBY", Run: cmdJSONNumMultBy},
		{Name: "JSON.NUMPOWBY", Run: cmdJSONNumPowBy},
		{Name: "JSON.TOGGLE", Run: cmdJSONToggle},
		{Name: "JSON.STRLEN", Run: cmdJSONStrLen},
		{Name: "JSON.STRAPPEND", Run: cmdJSONStrAppend},
		{Name: "JSON.OBJKEYS", Run: cmdJSONObjKeys},
		{Name: "JSON.OBJLEN", Run: cmdJSONObjLen},
		{Name: "JSON.ARRLEN", Run: cmdJSONArrLen},
		{Name: "JSON.ARRINDEX", Run: cmdJSONArrIndex},
		{Name: "JSON.ARRAPPEND", Run: cmdJSONArrAppend},
		{Name: "JSON.ARRINSERT", Run: cmdJSONArrInsert},
		{Name: "JSON.ARRPOP", Run: cmdJSONArrPop},
		{Name: "JSON.ARRTRIM", Run: cmdJSONArrTrim},
	}
}

// Errors with the same text as in RedisJSON.
var (
	errJSONType  = resp.NewError("Existing key has wrong Redis type")
	errJSONNoKey = resp.NewError("ERR could not perform this operation on a key that doesn't exist")
	errJSONRoot  = resp.NewError("ERR new objects must be created at the root")
	errJSONIndex = resp.NewError("ERR index out of bounds")
)

// documentOf returns the root of the JSON document in e. It is valid until the key is modified.
func documentOf(e keyspace.Entry) json.Value {
	if o := e.Object(); o != nil {
		return o.(*json.Doc).Root()
	}
	return json.Text(e.Bytes())
}

// readJSON looks up the document at key for reading.
func (c *Ctx) readJSON(key []byte) (root json.Value, exists bool, err error) {
	e, exists := c.Read(key)
	if !exists {
		return root, false, nil
	}
	if e.Kind() != keyspace.JSON {
		return root, false, errJSONType
	}
	return documentOf(e), true, nil
}

// findJSON looks up the document at key for writing.
func (c *Ctx) findJSON(key []byte) (e keyspace.Entry, exists bool, err error) {
	e, exists = c.Find(key)
	if exists && e.Kind() != keyspace.JSON {
		return e, false, errJSONType
	}
	return e, exists, nil
}

// mutableJSON returns the document in e for modification. e must come from a fresh lookup. The caller
// must then call storeJSON or delete the key.
func (c *Ctx) mutableJSON(e keyspace.Entry) *json.Doc {
	if o, large := e.MutableObject(); large {
		return o.(*json.Doc)
	}
	c.Scratch = slices.Grow(c.Scratch[:0], json.TextMax)
	return json.Editable(e.Bytes(), c.Scratch)
}

// storeJSON stores d at key and preserves the TTL.
func (c *Ctx) storeJSON(key []byte, d *json.Doc) error {
	if text := d.Text(); text != nil {
		return c.StoreBlob(key, keyspace.JSON, keyspace.Raw, text)
	}
	if e, exists := c.DB.Peek(key); exists && e.Object() == keyspace.Object(d) {
		return nil
	}
	return c.StoreObject(key, d)
}

// jsonPath parses args[i] as a path. A missing argument defaults to the legacy root path ".".
func jsonPath(args [][]byte, i int) (*json.Path, error) { return jsonPathBy(json.ParsePath, args, i) }

// jsonQuery is like jsonPath, but also accepts expressions that compute a value. It is used by commands
// that return values.
func jsonQuery(args [][]byte, i int) (*json.Path, error) { return jsonPathBy(json.ParseQuery, args, i) }

func jsonPathBy(parse func([]byte) (*json.Path, error), args [][]byte, i int) (*json.Path, error) {
	text := []byte{'.'}
	if i < len(args) {
		text = args[i]
	}
	p, err := parse(text)
	if err != nil {
		return nil, resp.Errorf("%v", err)
	}
	return p, nil
}

// parseJSON parses a JSON argument. Its errors have no ERR prefix, matching the Redis commands that
// store or search for whole values; see [parseJSONOperand].
func parseJSON(text []byte) ([]byte, error) {
	value, err := json.Append(make([]byte, 0, len(text)), text)
	if err != nil {
		return nil, resp.Errorf("%v", err)
	}
	return value, nil
}

// parseJSONOperand is like parseJSON, but adds the ERR prefix. It is used by the arithmetic commands
// and JSON.STRAPPEND.
func parseJSONOperand(text []byte) ([]byte, error) {
	value, err := parseJSON(text)
	if err != nil {
		return nil, resp.Errorf("ERR %v", err)
	}
	return value, nil
}

// parseJSONMembers parses several JSON values and joins them with commas, for insertion into an array.
func parseJSONMembers(texts [][]byte) ([]byte, error) {
	var members []byte
	for i, text := range texts {
		if i > 0 {
			members = append(members, ',')
		}
		var err error
		if members, err = json.Append(members, text); err != nil {
			return nil, resp.Errorf("%v", err)
		}
	}
	return members, nil
}

// errJSONPath returns the error for a legacy (RedisJSON v1) path with no usable match. errSuffix names
// the expected type, as in " or not an array".
func errJSONPath(path []byte, errSuffix string) error {
	switch {
	case bytes.HasPrefix(path, []byte{'.'}), bytes.HasPrefix(path, []byte{'['}):
		return resp.Errorf("ERR Path '$%s' does not exist%s", path, errSuffix)
	case len(path) == 0:
		return resp.Errorf("ERR Path '$' does not exist%s", errSuffix)
	}
	return resp.Errorf("ERR Path '$.%s' does not exist%s", path, errSuffix)
}

// jsonCopyCost is charged to the command's work budget per byte that a JSON write copies to each path
// match after the first; scanning a byte costs 1. It limits a command to copying 64 MB.
const jsonCopyCost = 8

// checkJSONGrowth returns an error if inserting text the given number of levels below every match would
// make the document too large or too deep. The size check is skipped for a single match, where growth
// is bounded by the request size.
func (c *Ctx) checkJSONGrowth(root json.Value, matches *json.Matches, text []byte, levels int) error {
	if n := matches.Len(); n > 1 && len(text) > 0 {
		switch {
		case root.Size()+n*len(text) > json.TextLimit:
			return resp.Errorf("ERR writing the value to %d matches would make the document larger than %d MB", n, json.TextLimit>>20)
		case !c.spend(jsonCopyCost * (n - 1) * len(text)):
			return resp.Errorf("ERR copying the value to %d matches would write more than %d MB in one command", n, workBudget/jsonCopyCost>>20)
		case int64(n*len(text)) > c.valueLimit():
			return errValueExceedsMaxmemory
		}
		if err := c.checkGrowth(int64(n * len(text))); err != nil {
			return err
		}
	}
	if depth := json.Depth(text); depth > 0 && matches.Depth()+levels+depth > json.DepthMax {
		return resp.Errorf("ERR recursion limit exceeded: the document would have more than %d levels", json.DepthMax)
	}
	return nil
}

// chargeJSONScan charges the work budget for the nth path or key of a command, if p may scan the whole
// document. The first path is free because package json limits its work.
func (c *Ctx) chargeJSONScan(nth int, p *json.Path, root json.Value) error {
	const scanCost = 2
	if nth > 0 && !p.Static && !c.spend(scanCost*root.Size()) {
		return resp.Errorf("ERR the paths would read more than %d MB in one command", workBudget/scanCost>>20)
	}
	return nil
}

// jsonChange describes a command that modifies every path match of a given JSON type.
type jsonChange struct {
	path        *json.Path
	pathText    []byte // the path as the client sent it
	errSuffix   string // names the expected type in errors; see errJSONPath
	event       string
	added       []byte // JSON text added inside each match
	acceptsType func(json.Type) bool
	// check, if not nil, validates each match before anything is modified.
	check func(v json.Value) error
	// change returns the new value of match i, and records any result that reply needs.
	change func(d *json.Doc, i int, v json.Value) json.Value
	// changed reports whether match i was actually modified. If it is nil, all matches count as
	// modified.
	changed func(i int) bool
	reply   func(i int)
	null    func()
}

// run changes the document at key. All matches are checked before the first is changed.
func (ch *jsonChange) run(c *Ctx, key []byte) error {
	e, exists, err := c.findJSON(key)
	if err != nil {
		return err
	}
	if !exists {
		return errJSONNoKey
	}
	root := documentOf(e)
	all, wanted, err := ch.find(root)
	if err != nil {
		return err
	}
	if err := c.checkJSONGrowth(root, wanted, ch.added, 1); err != nil {
		return err
	}
	if ch.path.Legacy && wanted.Len() == 0 {
		return errJSONPath(ch.pathText, ch.errSuffix)
	}
	if wanted.Len() > 0 {
		d := c.mutableJSON(e)
		d.Change(wanted, func(i int, v json.Value) (json.Value, bool) { return ch.change(d, i, v), true })
		if ch.anyChanged(wanted.Len()) {
			if err := c.storeJSON(key, d); err != nil {
				return err
			}
			c.Changed(ModuleEvent, ch.event, key)
		}
	}
	ch.writeReply(c, all)
	return nil
}

func (ch *jsonChange) anyChanged(n int) bool {
	for i := range n {
		if ch.changed == nil || ch.changed(i) {
			return true
		}
	}
	return false
}

// find evaluates the path. all[i] reports whether match i has an accepted type, and wanted holds the
// accepted matches.
func (ch *jsonChange) find(root json.Value) (all []bool, wanted *json.Matches, err error) {
	wanted, findErr := ch.path.FindIf(root, func(v json.Value) bool {
		ok := ch.acceptsType(v.Type())
		if all = append(all, ok); ok && err == nil && ch.check != nil {
			err = ch.check(v)
		}
		return ok
	})
	if err == nil && findErr != nil {
		err = resp.Errorf("ERR %v", findErr)
	}
	return all, wanted, err
}

// writeReply replies with the last match's result for a legacy (RedisJSON v1) path, and with an array
// of all results for a JSONPath.
func (ch *jsonChange) writeReply(c *Ctx, all []bool) {
	n := 0
	if !ch.path.Legacy {
		c.Out.Array(len(all))
	}
	for _, ok := range all {
		switch {
		case ch.path.Legacy && ok:
			n++
		case ch.path.Legacy:
		case ok:
			ch.reply(n)
			n++
		case ch.null != nil:
			ch.null()
		default:
			c.Out.Null()
		}
	}
	if ch.path.Legacy {
		ch.reply(n - 1)
	}
}

// jsonRead describes a read-only command that returns one result per path match. A legacy (RedisJSON
// v1) path uses only the first match.
type jsonRead struct {
	path *json.Path
	// each writes the result for a match, or returns a type error. The error is sent to the client for
	// a legacy path and becomes a null otherwise.
	each func(v json.Value) error
	// missing produces the reply for a legacy (RedisJSON v1) path with no match.
	missing func() error
}

func (r *jsonRead) run(c *Ctx, root json.Value) error {
	if r.path.Legacy {
		v, ok, err := r.path.First(root)
		if err != nil {
			return resp.Errorf("ERR %v", err)
		}
		if !ok {
			return r.missing()
		}
		return r.each(v)
	}
	return c.jsonArray(r.path, root, func(v json.Value) {
		if r.each(v) != nil {
			c.Out.Null()
		}
	})
}

// jsonArray replies with an array, calling reply to write the element for each match.
func (c *Ctx) jsonArray(p *json.Path, root json.Value, reply func(json.Value)) error {
	var all []json.Value
	err := p.Each(root, func(_ json.Place, v json.Value) bool {
		all = append(all, v)
		return len(all) <= json.MatchesMax
	})
	if err == nil && len(all) > json.MatchesMax {
		err = json.ErrMatches
	}
	if err != nil {
		return resp.Errorf("ERR %v", err)
	}
	from := len(c.Out.Buf)
	c.Out.Array(len(all))
	for _, v := range all {
		if reply(v); len(c.Out.Buf)-from > json.TextLimit {
			c.Out.Buf = c.Out.Buf[:from]
			return errJSONReplyTooLarge
		}
	}
	return nil
}

// errJSONValueType returns the WRONGTYPE error for a value whose JSON type is not want.
func errJSONValueType(want string, v json.Value) error {
	return resp.Errorf("WRONGTYPE wrong type of path value - expected %s but found %s", want, v.Type())
}
