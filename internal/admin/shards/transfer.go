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

// SlotCount is the number of hash slots.
const SlotCount = slot.Count

// Master is a connected master and its slots, in ascending order.
type Master struct {
	Node
	Slots []int
	Open  []int // migrating or importing
}

// Masters connects to all masters in the cluster of the node at addr, skipping dead masters without
// slots. The caller must call CloseMasters.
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
	m = Master{Node: Node{ID: n.ID, Addr: n.Addr, credentials: credentialsOf(o)}, Slots: expand(n.Slots)}
	if m.Conn, err = dial(ctx, m.Addr, o); err != nil {
		return m, err
	}
	own, _, err := readView(ctx, m.Conn, m.Addr)
	if err == nil && own.ID != n.ID {
		err = nodeError{m.Addr, errDisplaced}
	}
	if err == nil {
		m.protocol, err = readProtocol(ctx, m.Node)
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

// CloseMasters closes the connections opened by Masters.
func CloseMasters(masters []Master) {
	for _, m := range masters {
		m.Conn.Close()
	}
}

// Transfer is a planned slot migration. From and To are indexes into a list of masters.
type Transfer struct {
	From, To int
	Slots    []int
}

// OpenSlots returns the slots in transfers that are already migrating or importing on some master.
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

// PlanMove returns the transfers needed for masters[to] to own all the given slots.
func PlanMove(masters []Master, slots []int, to int) (transfers []Transfer, err error) {
	owned := 0
	for from, m := range masters {
		subset := slices.DeleteFunc(slices.Clone(slots), func(slot int) bool {
			_, has := slices.BinarySearch(m.Slots, slot)
			return !has
		})
		if owned += len(subset); from != to && len(subset) > 0 {
			transfers = append(transfers, Transfer{From: from, To: to, Slots: subset})
		}
	}
	if owned < len(slots) {
		return nil, fmt.Errorf("%d of these slots belong to no master", len(slots)-owned)
	}
	return transfers, nil
}

// Balance returns the transfers that equalize the masters' slot counts to within one. slots[i] holds
// the slots of master i.
func Balance(slots [][]int) (transfers []Transfer) {
	total, order := 0, make([]int, len(slots))
	for i := range slots {
		total += len(slots[i])
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(len(slots[b]), len(slots[a])) })
	deficit := make([]int, len(slots)) // slots that each master must gain; negative for a surplus
	// If the slots do not divide evenly, the masters with the most slots keep one extra.
	for rank, i := range order {
		share := total / len(slots)
		if rank < total%len(slots) {
			share++
		}
		deficit[i] = share - len(slots[i])
	}
	return settle(slots, deficit)
}

// settle returns the transfers that bring each deficit to 0. They must add up to 0.
func settle(slots [][]int, deficit []int) (transfers []Transfer) {
	to := 0
	for from := range slots {
		left := slots[from]
		for deficit[from] < 0 {
			for deficit[to] <= 0 {
				to++
			}
			n := min(-deficit[from], deficit[to])
			transfers = append(transfers, Transfer{from, to, left[len(left)-n:]})
			left = left[:len(left)-n]
			deficit[from] += n
			deficit[to] -= n
		}
	}
	return transfers
}

// CountKeys returns the number of keys that n has in each of the slots.
func CountKeys(ctx context.Context, n Node, slots []int) (keys []int, err error) {
	var queries [][]any
	for _, slot := range slots {
		queries = append(queries, []any{"CLUSTER", "COUNTKEYSINSLOT", slot})
	}
	counts, err := sendBatch(ctx, n.Conn, queries)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", n.Addr, err)
	}
	for _, v := range counts {
		keys = append(keys, int(v.Int))
	}
	return keys, nil
}

// SplitBatches splits slots into batches of at most maxKeys keys; a single slot may exceed the limit.
// Batches should be small: each is sent as a snapshot, and meanwhile the source cannot serve a full
// sync or any other snapshot.
func SplitBatches(slots, keys []int, maxKeys int) (batches [][]int) {
	from, n := 0, 0
	for i := range slots {
		if n > 0 && n+keys[i] > maxKeys {
			batches = append(batches, slots[from:i])
			from, n = i, 0
		}
		n += keys[i]
	}
	if from < len(slots) {
		batches = append(batches, slots[from:])
	}
	return batches
}

// maxOpenSlots limits how many slots are in the migrating state concurrently during key-by-key migration.
const maxOpenSlots = 30

// Migrate migrates slots between two of masters: atomically if both support the same protocol, and
// otherwise key by key.
func Migrate(ctx context.Context, masters []Master, slots []int, from, to Node) (atomic bool, err error) {
	if err := MigrateAtomically(ctx, slots, from, to); !errors.Is(err, ErrAtomicUnsupported) {
		return true, err
	}
	var others []Node
	for _, m := range masters {
		if m.ID != from.ID && m.ID != to.ID {
			others = append(others, m.Node)
		}
	}
	for batch := range slices.Chunk(slots, maxOpenSlots) {
		if _, err := Move(ctx, batch, from, to, others); err != nil {
			return false, err
		}
	}
	return false, nil
}

// ErrAtomicUnsupported means that the source or the target lacks atomic slot migration, or that their
// protocols differ. [Migrate] then migrates key by key.
var ErrAtomicUnsupported = errors.New("these nodes do not support atomic slot migration")

const (
	// maxMigrationAttempts limits retries, which are safe because a failed migration changes nothing.
	maxMigrationAttempts = 25
	migrationRetryDelay  = 400 * time.Millisecond
	// migrationPollInterval is how often the source is polled for the migration's state.
	migrationPollInterval = 20 * time.Millisecond
	// replyTimeout limits the wait for each reply from the source.
	replyTimeout = 10 * time.Second
)

// MigrateAtomically migrates slots with CLUSTER MIGRATESLOTS. The source serves all their keys until
// ownership switches to the target. If ctx is done first, the migration is canceled.
func MigrateAtomically(ctx context.Context, slots []int, from, to Node) (err error) {
	if !from.protocol.mayWorkWith(to.protocol) {
		return ErrAtomicUnsupported
	}
	args := []any{"MIGRATESLOTS", "SLOTSRANGE"}
	for _, r := range toRanges(slots) {
		args = append(args, r.First, r.Last)
	}
	args = append(args, "NODE", to.ID)
	for range maxMigrationAttempts {
		var v resp.Value
		if v, err = doClusterCommand(ctx, from, args...); err == nil {
			err = awaitMigration(ctx, slots[0], from, to)
		} else if v.Err() == nil {
			return fmt.Errorf("%s: %w", from.Addr, err) // the connection has failed
		}
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case strings.Contains(strings.ToLower(err.Error()), "unknown subcommand"):
			return ErrAtomicUnsupported
		case errorContains(err, "maxmemory"):
			return fmt.Errorf("move slots from %s to %s: %w", from.Addr, to.Addr, err)
		}
		if failed := sleep(ctx, migrationRetryDelay); failed != nil {
			return failed
		}
	}
	return fmt.Errorf("move slots from %s to %s: %w", from.Addr, to.Addr, err)
}

// awaitMigration polls the source until its latest migration of these slots finishes. first is the
// lowest slot.
func awaitMigration(ctx context.Context, first int, from, to Node) error {
	for {
		v, err := doClusterCommand(ctx, from, "GETSLOTMIGRATIONS")
		if err != nil {
			return fmt.Errorf("%s: %w", from.Addr, err)
		}
		for _, m := range v.Array { // the reply lists the newest migration first
			if fieldText(m, "operation") != "EXPORT" || fieldText(m, "target_node") != to.ID || !startsAtSlot(fieldText(m, "slot_ranges"), first) {
				continue
			}
			switch state := fieldText(m, "state"); state {
			case "success":
				return nil
			case "failed", "cancelled":
				return errors.New(cmp.Or(fieldText(m, "message"), state))
			}
			break
		}
		if failed := sleep(ctx, migrationPollInterval); failed != nil {
			return cancelMigrations(ctx, from, failed)
		}
	}
}

func startsAtSlot(ranges string, slot int) bool {
	return strings.HasPrefix(ranges, strconv.Itoa(slot)+"-")
}

func fieldText(m resp.Value, name string) string { return field(m, name).Text() }

// field returns the value for name in a RESP2 map, which is a flat array of names and values.
func field(m resp.Value, name string) resp.Value {
	for i := 0; i+1 < len(m.Array); i += 2 {
		if m.Array[i].Text() == name {
			return m.Array[i+1]
		}
	}
	return resp.Value{}
}

// cancelMigrations cancels the source's migrations after an interruption, and returns reason.
func cancelMigrations(ctx context.Context, from Node, reason error) error {
	if _, err := doClusterCommand(ctx, from, "CANCELSLOTMIGRATIONS"); err != nil {
		return fmt.Errorf("%w; could not cancel the migration on %s, so it may still complete: %w", reason, from.Addr, err)
	}
	return reason
}

// doClusterCommand runs a CLUSTER subcommand. It ignores cancellation of ctx, because abandoning a
// reply would make the connection unusable.
func doClusterCommand(ctx context.Context, n Node, args ...any) (resp.Value, error) {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), replyTimeout)
	defer stop()
	return n.Conn.Do(ctx, append([]any{"CLUSTER"}, args...)...)
}

// toRanges groups sorted slots into contiguous ranges.
func toRanges(slots []int) (ranges []diagnosis.SlotRange) {
	for _, slot := range slots {
		if last := len(ranges) - 1; last >= 0 && ranges[last].Last+1 == slot {
			ranges[last].Last = slot
		} else {
			ranges = append(ranges, diagnosis.SlotRange{First: slot, Last: slot})
		}
	}
	return ranges
}

// FormatSlots formats sorted slots as ranges, such as 5,7-9.
func FormatSlots(slots []int) string {
	var parts []string
	for _, r := range toRanges(slots) {
		parts = append(parts, r.String())
	}
	return strings.Join(parts, ",")
}
