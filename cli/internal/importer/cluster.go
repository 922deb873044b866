package importer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
)

// A Redis Cluster has one stream per shard, and nothing orders the streams among each other. They can be applied
// in any order as long as each key is written by one shard only. So a copy is valid for one assignment of slots
// to shards, the layout. A key that a shard has or writes outside its slots invalidates the copy, as does
// another layout. Function libraries and search indexes belong to no slot, and are taken from the first shard.

// shard is a connection to a master of the source. A source that is not a cluster has one.
type shard struct {
	*conn
	fields fields    // as of the connection
	slots  *slot.Set // nil outside a cluster
}

// shards are in the order of their lowest slots.
type shards []shard

// errResharding is the cause of errors that last as long as a slot migration.
var errResharding = errors.New("a slot migration is in progress on the source")

func (all shards) close() {
	for _, sh := range all {
		sh.close()
	}
}

func (all shards) keys() (n int64) {
	for _, sh := range all {
		n += sh.fields.keys()
	}
	return n
}

func (all shards) addrs() (addrs []string) {
	for _, sh := range all {
		addrs = append(addrs, sh.addr)
	}
	return addrs
}

// layout identifies the assignment of slots to shards, regardless of their masters. It is empty outside a cluster.
func (all shards) layout() string {
	if all[0].slots == nil {
		return ""
	}
	h := sha256.New()
	for _, sh := range all {
		fmt.Fprintln(h, sh.slots)
	}
	return fmt.Sprintf("%.8x", h.Sum(nil))
}

// each calls f for all shards concurrently, and returns the first shard's error.
func (all shards) each(f func(i int, sh shard) error) error {
	errs := make([]error, len(all))
	var running sync.WaitGroup
	for i, sh := range all {
		running.Go(func() { errs[i] = f(i, sh) })
	}
	running.Wait()
	return cmp.Or(errs...)
}

// node is a line of CLUSTER NODES.
type node struct {
	addr           string
	myself, master bool
	slots          *slot.Set // nil if it has none
	open           string    // a slot that it imports or migrates; known only for myself
}

// parseNodes parses CLUSTER NODES. host is that of the node that replied.
func parseNodes(text, host string) (nodes []node, err error) {
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 8 {
			return nil, fmt.Errorf("invalid line in CLUSTER NODES: %.100q", line)
		}
		flags := strings.Split(f[2], ",")
		addr, _, _ := strings.Cut(f[1], "@")
		colon := strings.LastIndex(addr, ":")
		if colon < 0 || slices.Contains(flags, "handshake") || slices.Contains(flags, "noaddr") {
			continue
		}
		n := node{addr: net.JoinHostPort(cmp.Or(strings.Trim(addr[:colon], "[]"), host), addr[colon+1:]),
			myself: slices.Contains(flags, "myself"), master: slices.Contains(flags, "master")}
		var ranges []string
		for _, r := range f[8:] {
			if open, ok := strings.CutPrefix(r, "["); ok {
				n.open, _, _ = strings.Cut(open, "-")
			} else {
				ranges = append(ranges, r)
			}
		}
		if len(ranges) > 0 {
			if n.slots, err = slot.ParseSet(strings.Join(ranges, ",")); err != nil {
				return nil, err
			}
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// nodes returns a node's view of the cluster, and its own line.
func (c *conn) nodes() (all []node, self node, err error) {
	v, err := c.do("CLUSTER", "NODES")
	if err == nil {
		host, _, _ := net.SplitHostPort(c.addr)
		all, err = parseNodes(v.Text(), host)
	}
	for _, n := range all {
		if n.myself {
			self = n
		}
	}
	return all, self, err
}

// checkSlots returns an error unless the node itself claims exactly the given slots, and has no open slot.
func (c *conn) checkSlots(want *slot.Set) error {
	switch _, self, err := c.nodes(); {
	case err != nil:
		return err
	case self.open != "":
		return fmt.Errorf("%w: slot %s is open on %s", errResharding, self.open, c.addr)
	case (self.slots == nil) != (want == nil) || want != nil && *self.slots != *want:
		return fmt.Errorf("the source's nodes disagree about the slots of %s", c.addr)
	}
	return nil
}

// dialShards connects to all masters of the source.
func (d *Driver) dialShards(ctx context.Context, p *Plan) (all shards, err error) {
	if !p.Cluster() {
		c, f, err := d.dialSource(ctx, p)
		return shards{{conn: c, fields: f}}, err
	}
	const maxViews = 3 // a node's view may be stale
	for i, views := 0, 0; i < len(p.Nodes) && views < maxViews; i++ {
		seed, dialErr := dial(ctx, p.Nodes[i], d.Source)
		if dialErr != nil {
			err = cmp.Or(err, dialErr)
			continue
		}
		all, err = d.dialMasters(ctx, seed)
		if seed.close(); err == nil || errors.Is(err, errResharding) {
			break
		}
		views++
	}
	return all, err
}

// dialMasters connects to the masters that seed names, and confirms its view with each.
func (d *Driver) dialMasters(ctx context.Context, seed *conn) (shards, error) {
	nodes, _, err := seed.nodes()
	if err != nil {
		return nil, err
	}
	nodes = slices.DeleteFunc(nodes, func(n node) bool { return !n.master || n.slots == nil })
	slices.SortFunc(nodes, func(a, b node) int { return slices.Index(a.slots[:], true) - slices.Index(b.slots[:], true) })
	for i := range slot.Count {
		if !slices.ContainsFunc(nodes, func(n node) bool { return n.slots[i] }) {
			return nil, fmt.Errorf("the source has no master for slot %d", i)
		}
	}
	var all shards
	for _, n := range nodes {
		c, f, err := d.dialMaster(ctx, n.addr)
		if err == nil {
			all, err = append(all, shard{c, f, n.slots}), c.checkSlots(n.slots)
		}
		if err != nil {
			all.close()
			return nil, err
		}
	}
	return all, nil
}

// nodeAddrs returns the addresses of all nodes that any master knows. It is empty outside a cluster.
func (all shards) nodeAddrs() (addrs []string, err error) {
	for _, sh := range all {
		if sh.slots == nil {
			break
		}
		nodes, _, err := sh.nodes()
		if err != nil {
			return nil, err
		}
		for _, n := range nodes {
			addrs = append(addrs, n.addr)
		}
	}
	slices.Sort(addrs)
	return slices.Compact(addrs), nil
}

// disagreement returns how the shards differ in what only the first one contributes, or "".
func (all shards) disagreement() (string, error) {
	if len(all) == 1 {
		return "", nil
	}
	var first []string
	for i, sh := range all {
		var have []string
		for _, args := range [][]any{{"FUNCTION", "LIST", "WITHCODE"}, {"FT._LIST"}} {
			v, err := sh.do(args...)
			if err != nil && !migration.Unsupported(err) {
				return "", err
			}
			for _, e := range v.Array {
				have = append(have, cmp.Or(field(e, "library_code"), e.Text()))
			}
		}
		if slices.Sort(have); i == 0 {
			first = have
		} else if !slices.Equal(have, first) {
			return fmt.Sprintf("%s and %s have different function libraries or search indexes: make them equal on all masters", all[0].addr, sh.addr), nil
		}
	}
	return "", nil
}

// ownKey returns a key with the given prefix that belongs to the shard.
func (sh shard) ownKey(prefix string) string {
	key := prefix
	for i := 0; sh.slots != nil && !sh.slots[slot.Of([]byte(key))]; i++ {
		key = prefix + strconv.Itoa(i)
	}
	return key
}

// staleCopy is the reason why the streams cannot continue the target's copy.
type staleCopy struct {
	reason string
	stray  bool // a shard has a key outside its slots
}

func (e staleCopy) Error() string { return "the source needs a new copy: " + e.reason }

// checkKey returns an error unless key belongs to one of the slots.
func checkKey(own *slot.Set, key []byte) error {
	if n := slot.Of(key); !own[n] {
		return staleCopy{fmt.Sprintf("the key %.64q of slot %d appeared on another shard, as in a slot migration", key, n), true}
	}
	return nil
}

// ownCommands returns the commands of a shard's stream that the target must execute.
func ownCommands(stream []byte, own *slot.Set, first bool) (kept []byte, err error) {
	var parser resp.Parser
	for kept = stream[:0]; len(stream) > 0; {
		args, n, err := parser.Next(stream, streamLimits())
		if err != nil || n == 0 {
			return nil, cmp.Or(err, errors.New("truncated command"))
		}
		keep := true
		if len(args) > 0 {
			if keep, err = admit(args, own, first); err != nil {
				return nil, err
			}
		}
		if keep {
			kept = append(kept, stream[:n]...)
		}
		stream = stream[n:]
	}
	return kept, nil
}

// admit reports whether the target must execute a shard's command. All keys of a command have the same slot.
func admit(args [][]byte, own *slot.Set, first bool) (bool, error) {
	name, key := strings.ToUpper(string(args[0])), 1
	switch name {
	case "FLUSHALL", "FLUSHDB", "SWAPDB", "SFLUSH", "TRIMSLOTS": // they would affect the keys of other shards
		return false, staleCopy{reason: "a shard executed " + name}
	case "PING", "PUBLISH", "SPUBLISH", "REPLCONF", "SCRIPT":
		return false, nil
	case "MULTI", "EXEC", "SELECT", "CLUSTER":
		return true, nil
	case "FUNCTION", "MODULE":
		return first, nil
	case "BITOP", "XGROUP", "MSETEX", "LMPOP", "ZMPOP":
		key = 2
	case "FT.SUGADD", "FT.SUGDEL":
	default:
		if strings.HasPrefix(strings.TrimPrefix(name, "_"), "FT.") {
			return first, nil
		}
	}
	if key >= len(args) {
		return true, nil
	}
	return true, checkKey(own, args[key])
}
