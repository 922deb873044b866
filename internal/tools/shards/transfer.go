package shards

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
)

// SlotCount is how many slots a cluster has.
const SlotCount = slot.Count

// Master is a master with its slots, in order.
type Master struct {
	Node
	Slots []int
	Open  []int // migrating or importing
}

// Masters connects to all masters of the cluster that the node at addr belongs to, except dead ones without slots.
// Close them.
func Masters(ctx context.Context, addr string, o client.Options) (masters []Master, err error) {
	defer func() {
		if err != nil {
			CloseMasters(masters)
		}
	}()
	conn, err := dial(ctx, addr, o)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	_, view, err := readView(ctx, conn, addr)
	if err != nil {
		return nil, err
	}
	for _, n := range view {
		if !n.Is("master") || n.Is("noaddr") {
			continue
		}
		m, err := connectMaster(ctx, &n, o)
		if err == nil {
			masters = append(masters, m)
		} else if len(n.Slots) > 0 || !isSuspect(&n) {
			return masters, err
		}
	}
	slices.SortFunc(masters, func(a, b Master) int { return cmp.Compare(a.Addr, b.Addr) })
	return masters, nil
}

func connectMaster(ctx context.Context, n *diagnosis.ClusterNode, o client.Options) (m Master, err error) {
	m = Master{Node: Node{ID: n.ID, Addr: n.Addr, login: loginOf(o)}, Slots: expand(n.Slots)}
	if m.Conn, err = dial(ctx, m.Addr, o); err != nil {
		return m, err
	}
	own, _, err := readView(ctx, m.Conn, m.Addr)
	if err == nil && own.ID != n.ID {
		err = nodeError{m.Addr, errDisplaced}
	}
	if err != nil {
		m.Conn.Close()
	}
	for _, open := range own.Open {
		m.Open = append(m.Open, open.Slot)
	}
	return m, err
}

// NodeID returns the ID of the node at addr.
func NodeID(ctx context.Context, addr string, o client.Options) (string, error) {
	conn, err := dial(ctx, addr, o)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	me, _, err := readView(ctx, conn, addr)
	return me.ID, err
}

// CloseMasters closes their connections.
func CloseMasters(masters []Master) {
	for _, m := range masters {
		m.Conn.Close()
	}
}

// Transfer is slots that go from one master to another: their places in a list of masters.
type Transfer struct {
	From, To int
	Slots    []int
}

// OpenSlots returns the slots of the transfers that a master has open.
func OpenSlots(masters []Master, transfers []Transfer) (open []int) {
	for _, m := range masters {
		for _, slot := range m.Open {
			if slices.ContainsFunc(transfers, func(t Transfer) bool { return slices.Contains(t.Slots, slot) }) {
				open = append(open, slot)
			}
		}
	}
	return open
}

// ToOne says what must move for masters[to] to have all these slots.
func ToOne(masters []Master, slots []int, to int) (transfers []Transfer, err error) {
	owned := 0
	for from, m := range masters {
		some := slices.DeleteFunc(slices.Clone(slots), func(slot int) bool {
			_, has := slices.BinarySearch(m.Slots, slot)
			return !has
		})
		if owned += len(some); from != to && len(some) > 0 {
			transfers = append(transfers, Transfer{From: from, To: to, Slots: some})
		}
	}
	if owned < len(slots) {
		return nil, fmt.Errorf("%d of these slots belong to no master", len(slots)-owned)
	}
	return transfers, nil
}

// Balance says what must move for all masters to have the same number of slots, give or take one.
// slots are those of each master.
func Balance(slots [][]int) (transfers []Transfer) {
	total, order := 0, make([]int, len(slots))
	for i := range slots {
		total += len(slots[i])
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(len(slots[b]), len(slots[a])) })
	lack := make([]int, len(slots)) // below zero: too many
	for rank, i := range order {    // who has most keeps one more if it does not come out even
		share := total / len(slots)
		if rank < total%len(slots) {
			share++
		}
		lack[i] = share - len(slots[i])
	}
	to := 0
	for from := range slots {
		left := slots[from]
		for lack[from] < 0 {
			for lack[to] <= 0 {
				to++
			}
			n := min(-lack[from], lack[to])
			transfers = append(transfers, Transfer{from, to, left[len(left)-n:]})
			left = left[:len(left)-n]
			lack[from] += n
			lack[to] -= n
		}
	}
	return transfers
}

// KeysOf is how many keys each of some slots has at a node.
func KeysOf(ctx context.Context, n Node, slots []int) (keys []int, err error) {
	var ask [][]any
	for _, slot := range slots {
		ask = append(ask, []any{"CLUSTER", "COUNTKEYSINSLOT", slot})
	}
	counts, err := flight(ctx, n.Conn, ask)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", n.Addr, err)
	}
	for _, v := range counts {
		keys = append(keys, int(v.Int))
	}
	return keys, nil
}

// Parts cuts slots into runs that have at most that many keys each, if more than one slot. A node can
// send nothing else, such as its data to a new replica, while a part is on its way.
func Parts(slots, keys []int, most int) (parts [][]int) {
	from, n := 0, 0
	for i := range slots {
		if n > 0 && n+keys[i] > most {
			parts = append(parts, slots[from:i])
			from, n = i, 0
		}
		n += keys[i]
	}
	if from < len(slots) {
		parts = append(parts, slots[from:])
	}
	return parts
}

// ErrKeyByKey says that one of two nodes cannot move slots at once: [Move] works.
var ErrKeyByKey = errors.New("these nodes move slots key by key")

const (
	// moveTries is how often a move is tried. One that fails has changed nothing.
	moveTries = 25
	movePause = 400 * time.Millisecond
	// movePoll is how often a source is asked how far it is.
	movePoll = 20 * time.Millisecond
	// answerTime is how long a source has for an answer.
	answerTime = 10 * time.Second
)

// MoveAtOnce moves slots while clients use them: they belong to the source with all their keys, and then
// to the target. If ctx ends first, the move is cancelled.
func MoveAtOnce(ctx context.Context, slots []int, from, to Node) (err error) {
	args := []any{"MIGRATESLOTS", "SLOTSRANGE"}
	for _, r := range runs(slots) {
		args = append(args, r.First, r.Last)
	}
	args = append(args, "NODE", to.ID)
	for range moveTries {
		var v resp.Value
		if v, err = askPatiently(ctx, from, args...); err == nil {
			err = awaitMove(ctx, slots[0], from, to)
		} else if v.Err() == nil {
			return fmt.Errorf("%s: %w", from.Addr, err) // the connection has failed
		}
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case strings.Contains(strings.ToLower(err.Error()), "unknown subcommand"):
			return ErrKeyByKey
		case mentions(err, "maxmemory"):
			return fmt.Errorf("move slots from %s to %s: %w", from.Addr, to.Addr, err)
		}
		if failed := pause(ctx, movePause); failed != nil {
			return failed
		}
	}
	return fmt.Errorf("move slots from %s to %s: %w", from.Addr, to.Addr, err)
}

// awaitMove returns when the source says how its last move to a node has ended.
func awaitMove(ctx context.Context, first int, from, to Node) error {
	for {
		v, err := askPatiently(ctx, from, "GETSLOTMIGRATIONS")
		if err != nil {
			return fmt.Errorf("%s: %w", from.Addr, err)
		}
		for _, m := range v.Array { // the newest first
			if text(m, "operation") != "EXPORT" || text(m, "target_node") != to.ID || !begins(text(m, "slot_ranges"), first) {
				continue
			}
			switch state := text(m, "state"); state {
			case "success":
				return nil
			case "failed", "cancelled":
				return errors.New(cmp.Or(text(m, "message"), state))
			}
			break
		}
		if failed := pause(ctx, movePoll); failed != nil {
			return cancelled(ctx, from, failed)
		}
	}
}

func begins(ranges string, slot int) bool { return strings.HasPrefix(ranges, strconv.Itoa(slot)+"-") }

func text(m resp.Value, name string) string { return field(m, name).Text() }

// field returns a value of a map in RESP2.
func field(m resp.Value, name string) resp.Value {
	for i := 0; i+1 < len(m.Array); i += 2 {
		if m.Array[i].Text() == name {
			return m.Array[i+1]
		}
	}
	return resp.Value{}
}

// cancelled ends the moves of a source, since nobody waits for them any more.
func cancelled(ctx context.Context, from Node, why error) error {
	if _, err := askPatiently(ctx, from, "CANCELSLOTMIGRATIONS"); err != nil {
		return fmt.Errorf("%w; %s was not told, and may move these slots to the end: %w", why, from.Addr, err)
	}
	return why
}

// askPatiently waits for an answer although ctx has ended: or the connection would be of no more use.
func askPatiently(ctx context.Context, n Node, words ...any) (resp.Value, error) {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), answerTime)
	defer stop()
	return n.Conn.Do(ctx, append([]any{"CLUSTER"}, words...)...)
}

// runs are the ranges in a list of slots.
func runs(slots []int) (ranges []diagnosis.SlotRange) {
	for _, slot := range slots {
		if last := len(ranges) - 1; last >= 0 && ranges[last].Last+1 == slot {
			ranges[last].Last = slot
		} else {
			ranges = append(ranges, diagnosis.SlotRange{First: slot, Last: slot})
		}
	}
	return ranges
}

// FormatSlots writes slots, which are in order, as 5,7-9.
func FormatSlots(slots []int) string {
	var words []string
	for _, r := range runs(slots) {
		words = append(words, r.String())
	}
	return strings.Join(words, ",")
}
