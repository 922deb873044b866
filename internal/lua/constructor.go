package lua

func (c *compiler) table(e *expr, to int) {
	items, named := 0, 0
	for _, key := range e.keys {
		if key == nil {
			items++
		} else {
			named++
		}
	}
	if n := len(e.list); n > 0 && e.keys[n-1] == nil && e.list[n-1].multiValued() {
		items--
	}
	c.line = e.line
	c.emit(opTable, 0, to, floatingByte(items), floatingByte(named))
	// Positional items accumulate in registers and are flushed 50 at a time.
	const batch = 50
	done, waiting := 0, 0
	if to != c.free-1 {
		panic("lua: table constructor is not in the top register")
	}
	flush := func(n int) {
		c.emitWide(opAppend, n, to, done+1)
		done += waiting
		waiting = 0
		c.free = to + 1
	}
	for i, value := range e.list {
		if key := e.keys[i]; key != nil {
			free := c.free
			c.store(to, key, value)
			c.free = free
			continue
		}
		if i == len(e.list)-1 && value.multiValued() {
			c.allValues(value)
			flush(0)
			return
		}
		c.push(value)
		if waiting++; waiting == batch {
			flush(batch)
		}
	}
	if waiting > 0 {
		flush(waiting)
	}
}

// store compiles R[t][key] = value.
func (c *compiler) store(t int, key, value *expr) {
	k := c.key(key)
	r := -1
	if k < 0 {
		r = c.operand(key)
	}
	v := c.operand(value)
	c.storeValue(t, k, r, v)
}

func (c *compiler) storeValue(t, constant, register, value int) {
	if constant >= 0 {
		c.emit3(opSetField, 0, t, constant, value)
	} else {
		c.emit3(opSetIndex, 0, t, register, value)
	}
}

// floatingByte rounds a size up as Lua 5.1's "floating point byte" encoding does (a 3-bit mantissa and
// an exponent). Scripts can observe a table's initial size if it has holes.
func floatingByte(n int) int {
	shift := 0
	for n >= 16 {
		n = (n + 1) >> 1
		shift++
	}
	return min(n<<shift, 1<<15)
}
