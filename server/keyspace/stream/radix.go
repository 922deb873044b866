package stream

// RadixNodes returns the number of radix tree nodes that Redis would use for this stream, for XINFO
// STREAM. It takes time linear in the number of stream nodes.
func (s *Stream) RadixNodes() int {
	c := s.nodes.first()
	if !c.valid() {
		return 1 // the root
	}
	r := radixCount{path: []int{IDLen}, nodes: 1}
	prev := c.id()
	for c.next(); c.valid(); c.next() {
		r.add(prev.sharedBytes(c.id()))
		prev = c.id()
	}
	r.close(-1)
	return r.nodes
}

// radixCount counts the nodes of a radix tree from its sorted keys. There is one node per key, one per
// branching point, and one per non-empty compressed path between them.
type radixCount struct {
	path  []int // depths of the branching points and leaf on the last key's path
	nodes int
}

// add counts a key whose common prefix with the previous key is shared bytes long.
func (r *radixCount) add(shared int) {
	r.close(shared)
	if len(r.path) == 0 || r.path[len(r.path)-1] < shared {
		r.path = append(r.path, shared)
		r.nodes++
	}
	r.path = append(r.path, IDLen)
	r.nodes++
}

// close pops the path entries deeper than shared and counts the compressed nodes that lead to them.
func (r *radixCount) close(shared int) {
	for n := len(r.path); n > 0 && r.path[n-1] > shared; n = len(r.path) {
		at := r.path[n-1]
		r.path = r.path[:n-1]
		above := shared
		if n > 1 {
			above = max(above, r.path[n-2])
		}
		if at > above+1 {
			r.nodes++
		}
	}
}
