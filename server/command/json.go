package command

import (
	"bytes"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/json"
)

// JSONCommands: https://redis.io/docs/latest/commands/?group=json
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

// The errors that clients of RedisJSON know.
var (
	errJSONType  = resp.NewError("Existing key has wrong Redis type")
	errJSONNoKey = resp.NewError("ERR could not perform this operation on a key that doesn't exist")
	errJSONRoot  = resp.NewError("ERR new objects must be created at the root")
	errJSONIndex = resp.NewError("ERR index out of bounds")
)

// documentOf is the document that e holds. It is valid until the key changes.
func documentOf(e keyspace.Entry) json.Value {
	if o := e.Object(); o != nil {
		return o.(*json.Doc).Root()
	}
	return json.Text(e.Bytes())
}

// readJSON finds the document at key for a command that reads it.
func (c *Ctx) readJSON(key []byte) (root json.Value, there bool, err error) {
	e, there := c.Read(key)
	if !there {
		return root, false, nil
	}
	if e.Kind() != keyspace.JSON {
		return root, false, errJSONType
	}
	return documentOf(e), true, nil
}

// findJSON finds the document at key for a command that may change it.
func (c *Ctx) findJSON(key []byte) (e keyspace.Entry, there bool, err error) {
	e, there = c.Find(key)
	if there && e.Kind() != keyspace.JSON {
		return e, false, errJSONType
	}
	return e, there, nil
}

// mutableJSON is the document that e was just found to hold, for changes. storeJSON or a
// deletion of the key must follow.
func (c *Ctx) mutableJSON(e keyspace.Entry) *json.Doc {
	if o, large := e.MutableObject(); large {
		return o.(*json.Doc)
	}
	c.Scratch = slices.Grow(c.Scratch[:0], json.TextMax)
	return json.Editable(e.Bytes(), c.Scratch)
}

// storeJSON makes d the value of key, and keeps the expiry.
func (c *Ctx) storeJSON(key []byte, d *json.Doc) error {
	if text := d.Text(); text != nil {
		return c.StoreBlob(key, keyspace.JSON, keyspace.Raw, text)
	}
	if e, there := c.DB.Peek(key); there && e.Object() == keyspace.Object(d) {
		return nil
	}
	return c.StoreObject(key, d)
}

// jsonPath reads a path; the root, legacy, where args has none at i.
func jsonPath(args [][]byte, i int) (*json.Path, error) { return jsonPathBy(json.ParsePath, args, i) }

// jsonQuery is jsonPath for commands that reply with values, which may be calculated.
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

// parseJSON reads a JSON text. Its errors have no code word, as in Redis for the commands that
// store or look for whole values; see [parseJSONOperand].
func parseJSON(text []byte) ([]byte, error) {
	value, err := json.Append(make([]byte, 0, len(text)), text)
	if err != nil {
		return nil, resp.Errorf("%v", err)
	}
	return value, nil
}

// parseJSONOperand is parseJSON for those commands that calculate.
func parseJSONOperand(text []byte) ([]byte, error) {
	value, err := parseJSON(text)
	if err != nil {
		return nil, resp.Errorf("ERR %v", err)
	}
	return value, nil
}

// parseJSONMembers reads several JSON texts, and returns them as the members of an array.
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

// errJSONPath says that a legacy path has no match, or none of the kind that or names.
func errJSONPath(path []byte, or string) error {
	switch {
	case bytes.HasPrefix(path, []byte{'.'}), bytes.HasPrefix(path, []byte{'['}):
		return resp.Errorf("ERR Path '$%s' does not exist%s", path, or)
	case len(path) == 0:
		return resp.Errorf("ERR Path '$' does not exist%s", or)
	}
	return resp.Errorf("ERR Path '$.%s' does not exist%s", path, or)
}

// jsonCopyCost is the cost of a byte that is copied to a further place, relative to one that is
// scanned: a command may copy 64 MB.
const jsonCopyCost = 8

// jsonGrows returns an error if a text some levels below each of several places would make a
// document too large or too deep. A single place takes no more bytes than what was sent.
func (c *Ctx) jsonGrows(root json.Value, places *json.Matches, text []byte, levels int) error {
	if n := places.Len(); n > 1 && len(text) > 0 {
		switch {
		case root.Size()+n*len(text) > json.TextLimit:
			return resp.Errorf("ERR the value in %d places would make the document larger than %d MB", n, json.TextLimit>>20)
		case !c.spend(jsonCopyCost * (n - 1) * len(text)):
			return resp.Errorf("ERR the value in %d places would write more than %d MB in one command", n, budget/jsonCopyCost>>20)
		case int64(n*len(text)) > c.valueLimit():
			return errNeverFits
		}
	}
	if own := json.Depth(text); own > 0 && places.Depth()+levels+own > json.DepthMax {
		return resp.Errorf("ERR recursion limit exceeded: the document would have more than %d levels", json.DepthMax)
	}
	return nil
}

// jsonScans charges a command with several paths or keys for one that may read the whole document. The
// first path is free: its work is limited by package json.
func (c *Ctx) jsonScans(nth int, p *json.Path, root json.Value) error {
	const scanCost = 2
	if nth > 0 && !p.Static && !c.spend(scanCost*root.Size()) {
		return resp.Errorf("ERR the paths would read more than %d MB in one command", budget/scanCost>>20)
	}
	return nil
}

// jsonChange is a command that changes those matches of a path that are of its type.
type jsonChange struct {
	path   *json.Path
	text   []byte // of the path
	or     string // how errJSONPath names the type
	event  string
	more   []byte // what each match gets, one level below
	wanted func(json.Type) bool
	// check looks at a match before anything is changed; nil: nothing can go wrong.
	check func(v json.Value) error
	// change returns what becomes of a match. For match i it keeps what the reply needs.
	change func(d *json.Doc, i int, v json.Value) json.Value
	// changed reports whether the change of match i was one; nil: always.
	changed func(i int) bool
	reply   func(i int)
	null    func()
}

// run changes the document at key. All matches are checked before the first is changed.
func (ch *jsonChange) run(c *Ctx, key []byte) error {
	e, there, err := c.findJSON(key)
	if err != nil {
		return err
	}
	if !there {
		return errJSONNoKey
	}
	root := documentOf(e)
	all, wanted, err := ch.find(root)
	if err != nil {
		return err
	}
	if err := c.jsonGrows(root, wanted, ch.more, 1); err != nil {
		return err
	}
	if ch.path.Legacy && wanted.Len() == 0 {
		return errJSONPath(ch.text, ch.or)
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
	ch.answer(c, all)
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

// find returns for all matches whether they are of the type, and those that are.
func (ch *jsonChange) find(root json.Value) (all []bool, wanted *json.Matches, err error) {
	wanted, findErr := ch.path.FindIf(root, func(v json.Value) bool {
		ok := ch.wanted(v.Type())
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

// answer replies for a legacy path with the last result, otherwise with all.
func (ch *jsonChange) answer(c *Ctx, all []bool) {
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

// jsonRead replies with something about each match of a path: about the first one for a
// legacy path.
type jsonRead struct {
	path *json.Path
	// each replies about a match, or says that it is of the wrong type: an error for a legacy
	// path, otherwise nil.
	each func(v json.Value) error
	// missing is what a legacy path without a match gets.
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

// jsonArray replies with an array of what reply writes for each match.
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
			return errJSONReply
		}
	}
	return nil
}

// errJSONWrong says that a value is not of the type that a command is for.
func errJSONWrong(want string, v json.Value) error {
	return resp.Errorf("WRONGTYPE wrong type of path value - expected %s but found %s", want, v.Type())
}
