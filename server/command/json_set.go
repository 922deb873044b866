package command

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/json"
)

// JSON.SET key path value [NX | XX] [FORMAT STRING | JSON] [FPHA FP16 | BF16 | FP32 | FP64]
func cmdJSONSet(c *Ctx) error {
	var condition byte // 'n' for NX, 'x' for XX
	var floats *json.Floats
	for args := c.Args[4:]; len(args) > 0; args = args[1:] {
		switch word := args[0]; {
		case resp.Is(word, "FORMAT") && len(args) > 1 && (resp.Is(args[1], "STRING") || resp.Is(args[1], "JSON")):
			args = args[1:]
		case resp.Is(word, "NX") && condition == 0:
			condition = 'n'
		case resp.Is(word, "XX") && condition == 0:
			condition = 'x'
		case resp.Is(word, "FPHA") && len(args) > 1 && floats == nil && json.FloatsOf(args[1]) != nil:
			floats, args = json.FloatsOf(args[1]), args[1:]
		default:
			return resp.ErrSyntax
		}
	}
	w, err := c.jsonWrite()
	if err != nil {
		return err
	}
	if floats != nil {
		if w.value, err = floats.Round(nil, json.Text(w.value)); err != nil {
			return resp.Errorf("ERR %v", err)
		}
		w.doc = nil
	}
	if w.path.Root() {
		if condition != 0 && w.exists != (condition == 'x') {
			c.Out.Null()
			return nil
		}
		if w.doc == nil {
			w.doc = json.New(w.value)
		}
		return c.finishJSONWrite(w.doc, "json.set")
	}
	t, err := c.findJSONTarget(w.path, documentOf(w.entry), w.value)
	if err != nil {
		return err
	}
	if t.matches.Len() == 0 || condition != 0 && t.exists != (condition == 'x') {
		c.Out.Null()
		return nil
	}
	d := c.mutableJSON(w.entry)
	t.put(d, json.Of(w.value))
	return c.finishJSONWrite(d, "json.set")
}

// jsonWrite holds the arguments of JSON.SET or JSON.MERGE, and the current value of the key.
type jsonWrite struct {
	path   *json.Path
	value  []byte
	doc    *json.Doc // set if the value was pre-parsed; see Payload
	entry  keyspace.Entry
	exists bool
}

func (c *Ctx) jsonWrite() (w jsonWrite, err error) {
	if w.path, err = jsonPath(c.Args, 2); err != nil {
		return w, err
	}
	if p := c.Payload; p != nil {
		w.value, w.doc, err, c.Payload = p.text, p.doc, p.err, nil
	} else {
		w.value, err = parseJSON(c.Args[3])
	}
	if err != nil {
		return w, err
	}
	if w.entry, w.exists, err = c.findJSON(c.Args[1]); err == nil && !w.exists && !w.path.Root() {
		err = errJSONRoot
	}
	return w, err
}

// finishJSONWrite stores the result of JSON.SET or JSON.MERGE, publishes event and replies OK.
func (c *Ctx) finishJSONWrite(d *json.Doc, event string) error {
	if err := c.storeJSON(c.Args[1], d); err != nil {
		return err
	}
	c.Changed(ModuleEvent, event, c.Args[1])
	c.Out.Status("OK")
	return nil
}

// jsonTarget is the destination of a write: either existing values to replace, or objects to add a
// member to.
type jsonTarget struct {
	matches *json.Matches
	exists  bool
	name    []byte // quoted name of the new member
}

// findJSONTarget resolves path p to the destination for value.
func (c *Ctx) findJSONTarget(p *json.Path, root json.Value, value []byte) (jsonTarget, error) {
	matches, err := p.Find(root)
	if err != nil {
		return jsonTarget{}, resp.Errorf("ERR %v", err)
	}
	if matches.Len() > 0 {
		return jsonTarget{matches: matches, exists: true}, c.checkJSONGrowth(root, matches, value, 0)
	}
	if !p.Static {
		return jsonTarget{}, resp.Errorf("Err wrong static path")
	}
	parent, name := p.Parent()
	v, ok, err := parent.First(root)
	switch {
	case err != nil:
		return jsonTarget{}, resp.Errorf("ERR %v", err)
	case ok && name == nil && v.Type() == json.Array:
		return jsonTarget{}, resp.Errorf("ERR array index out of range")
	case !ok || name == nil || v.Type() != json.Object:
		return jsonTarget{matches: &json.Matches{}}, nil
	}
	if matches, err = parent.Find(root); err != nil {
		return jsonTarget{}, resp.Errorf("ERR %v", err)
	}
	return jsonTarget{matches: matches, name: name}, c.checkJSONGrowth(root, matches, value, 1)
}

// put writes v to every match of the target.
func (t *jsonTarget) put(d *json.Doc, v json.Value) {
	if t.exists && d.Replace(t.matches, v) {
		return
	}
	d.Change(t.matches, func(_ int, old json.Value) (json.Value, bool) {
		if t.exists {
			return v, true
		}
		return d.Put(old, t.name, v), true
	})
}

// jsonTriple is a validated key, path and value of JSON.MSET.
type jsonTriple struct {
	key    []byte
	path   *json.Path
	value  []byte
	exists bool // the key existed before the command
}

// JSON.MSET key path value [key path value ...]
func cmdJSONMSet(c *Ctx) error {
	if len(c.Args)%3 != 1 {
		return resp.Errorf("ERR wrong number of arguments for 'json.mset' command")
	}
	triples := make([]jsonTriple, 0, len(c.Args)/3)
	for i := 1; i < len(c.Args); i += 3 {
		t := jsonTriple{key: c.Args[i]}
		var err error
		if t.path, err = jsonPath(c.Args, i+1); err != nil {
			return err
		}
		if t.value, err = parseJSON(c.Args[i+2]); err != nil {
			return err
		}
		if _, t.exists, err = c.findJSON(t.key); err != nil {
			return err
		}
		if !t.exists && !t.path.Root() {
			return errJSONRoot
		}
		triples = append(triples, t)
	}
	docs, err := c.jsonMSet(triples)
	if err != nil {
		return err
	}
	for _, t := range triples {
		d := docs[string(t.key)]
		if d == nil {
			continue
		}
		delete(docs, string(t.key))
		if err := c.storeJSON(t.key, d); err != nil {
			return err
		}
		c.Changed(ModuleEvent, "json.mset", t.key)
	}
	c.Out.Status("OK")
	return nil
}

// jsonMSet builds the updated documents without modifying the keyspace, so that JSON.MSET is
// all-or-nothing.
func (c *Ctx) jsonMSet(triples []jsonTriple) (map[string]*json.Doc, error) {
	docs := make(map[string]*json.Doc)
	for i, t := range triples {
		d := docs[string(t.key)]
		if t.path.Root() {
			docs[string(t.key)] = json.New(t.value)
			continue
		}
		if d == nil {
			e, _ := c.DB.Peek(t.key)
			if large := e.Object(); large != nil {
				d = large.Freeze().(*json.Doc)
			} else {
				d = json.New(e.Bytes())
			}
		}
		if err := c.chargeJSONScan(i, t.path, d.Root()); err != nil {
			return nil, err
		}
		target, err := c.findJSONTarget(t.path, d.Root(), t.value)
		if err != nil {
			return nil, err
		}
		if target.matches.Len() > 0 {
			target.put(d, json.Of(t.value))
			docs[string(t.key)] = d
		}
	}
	return docs, nil
}

// JSON.MERGE key path value
func cmdJSONMerge(c *Ctx) error {
	w, err := c.jsonWrite()
	if err != nil {
		return err
	}
	if !w.exists {
		return c.finishJSONWrite(json.New(w.value), "json.merge")
	}
	t, err := c.findJSONTarget(w.path, documentOf(w.entry), w.value)
	if err != nil {
		return err
	}
	if t.matches.Len() == 0 {
		c.Out.Null()
		return nil
	}
	d := c.mutableJSON(w.entry)
	patch := json.Of(w.value)
	if t.exists {
		d.Change(t.matches, func(_ int, old json.Value) (json.Value, bool) { return d.Merge(old, patch), true })
	} else {
		t.put(d, patch)
	}
	return c.finishJSONWrite(d, "json.merge")
}

// JSON.DEL key [path]
func cmdJSONDel(c *Ctx) error {
	key := c.Args[1]
	e, exists, err := c.findJSON(key)
	if err != nil {
		return err
	}
	p, err := jsonPath(c.Args, 2)
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Int(0)
		return nil
	}
	matches, err := p.Find(documentOf(e))
	if err != nil {
		return resp.Errorf("ERR %v", err)
	}
	if matches.Len() == 0 {
		c.Out.Int(0)
		return nil
	}
	matches = matches.Outermost()
	d := c.mutableJSON(e)
	keyRemains := d.Change(matches, func(int, json.Value) (json.Value, bool) { return json.Value{}, false })
	if keyRemains = keyRemains && d.Len() > 0; keyRemains {
		if err := c.storeJSON(key, d); err != nil {
			return err
		}
	}
	c.Changed(ModuleEvent, "json.del", key)
	if !keyRemains {
		c.DropEmpty(key)
	}
	c.Out.Int(int64(matches.Len()))
	return nil
}

// JSON.CLEAR key [path]
func cmdJSONClear(c *Ctx) error {
	p, err := jsonPath(c.Args, 2)
	if err != nil {
		return err
	}
	key := c.Args[1]
	e, exists, err := c.findJSON(key)
	if err != nil {
		return err
	}
	if !exists {
		return errJSONNoKey
	}
	matches, err := p.FindIf(documentOf(e), func(v json.Value) bool { return cleared(v) != nil })
	if err != nil {
		return resp.Errorf("ERR %v", err)
	}
	matches = matches.Outermost()
	if matches.Len() > 0 {
		d := c.mutableJSON(e)
		d.Change(matches, func(_ int, v json.Value) (json.Value, bool) { return json.Text(cleared(v)), true })
		if err := c.storeJSON(key, d); err != nil {
			return err
		}
		c.Changed(ModuleEvent, "json.clear", key)
	}
	c.Out.Int(int64(matches.Len()))
	return nil
}

// cleared returns the value that JSON.CLEAR replaces v with, or nil if v is left unchanged.
func cleared(v json.Value) []byte {
	switch t := v.Type(); {
	case t == json.Array && v.Len() > 0:
		return []byte("[]")
	case t == json.Object && v.Len() > 0:
		return []byte("{}")
	case (t == json.Integer || t == json.Number) && v.Float() != 0:
		return []byte("0")
	}
	return nil
}
