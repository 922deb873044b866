package cluster

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// MaxNodes is the maximum cluster size. Redis recommends at most 1000 nodes.
const MaxNodes = 10000

// File returns the contents of nodes.conf: one line per node, followed by the vars line. Redis can load
// the file, because it skips unknown variables.
func (s *State) File() []byte {
	var b []byte
	for i, line := range s.Lines(s.nodes, false) {
		if s.nodes[i].Flags&Handshake == 0 {
			b = append(append(b, line...), '\n')
		}
	}
	b = fmt.Appendf(b, "vars currentEpoch %d lastVoteEpoch %d shard-id %s", s.currentEpoch, s.lastVoteEpoch, s.self.Shard)
	if slots := s.OutdatedSlots(); len(slots) > 0 {
		b = append(append(b, " outdated-slots "...), FormatSlots(slots)...)
	}
	if s.authority.change > 0 && !failpoint.Enabled(failpoint.PromiseInMemory) {
		b = append(append(b, " authority "...), s.authority.text()...)
	}
	if s.authority.decisionEpoch > 0 {
		b = fmt.Appendf(b, " asked-epoch %d", s.authority.decisionEpoch)
	}
	return append(b, '\n')
}

// Prefixes of the lines that a [Note] appends to nodes.conf to record changes since the last full
// rewrite.
const (
	appendedPrefix   = "vars "
	takenSlotsPrefix = appendedPrefix + "taken-slots " // slots migrated to this node
	openSlotPrefix   = appendedPrefix + "open-slot "   // a slot's migration state
)

// trimTornAppend removes a final appended line that was only partially written, as after a power loss.
func trimTornAppend(text string) string {
	added := strings.TrimRight(text, "\x00")
	end := strings.LastIndexByte(added, '\n') + 1
	last, saved := added[end:], strings.Contains(added[:end], "\nvars currentEpoch ")
	if saved && (strings.HasPrefix(last, appendedPrefix) || strings.HasPrefix(appendedPrefix, last)) {
		return added[:end]
	}
	return text
}

// Load restores a State from a nodes.conf written by Vedette or by Redis 3 to 8. Parse errors include
// the line number.
func Load(text []byte, conf Config, opt Options, now time.Time) (*State, error) {
	s := newState(conf, opt)
	s.now = now
	var lines [][]string
	for i, line := range strings.Split(trimTornAppend(string(text)), "\n") {
		fields := strings.Fields(line)
		lines = append(lines, fields)
		if len(fields) == 0 || fields[0] == "vars" {
			continue
		}
		if err := s.loadNode(fields, now); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	if s.self == nil {
		return nil, errors.New("no node has the myself flag")
	}
	for i, fields := range lines {
		if err := s.loadReferences(fields); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	if s.self.Shard == "" {
		s.self.Shard = opt.NewID()
	}
	s.currentEpoch = s.highestEpoch()
	s.persist.dirty = false
	s.persist.saved = s.claim()
	s.Configure(conf)
	return s, nil
}

// Field indexes in a node line of nodes.conf.
const (
	fieldID = iota
	fieldAddress
	fieldFlags
	fieldMaster
	fieldPing
	fieldPong
	fieldEpoch
	fieldLink
	fieldSlots // first of any number of slot ranges
)

// loadNode is the first loading pass. It parses the fields of a line that do not refer to other nodes.
func (s *State) loadNode(fields []string, now time.Time) (err error) {
	if len(fields) < fieldSlots {
		return fmt.Errorf("found %d fields, expected at least %d", len(fields), fieldSlots)
	}
	n := &Node{ID: fields[fieldID]}
	switch {
	case !isID(n.ID):
		return fmt.Errorf("%q is not a valid node ID: expected 40 hex digits", n.ID)
	case s.Node(n.ID) != nil:
		return fmt.Errorf("node %s is listed twice", n.ID)
	}
	if err := n.loadAddress(fields[fieldAddress]); err != nil {
		return err
	}
	if n.Flags, err = parseFlags(fields[fieldFlags]); err != nil {
		return err
	}
	if n.ConfigEpoch, err = strconv.ParseUint(fields[fieldEpoch], 10, 64); err != nil {
		return fmt.Errorf("%q is not an epoch", fields[fieldEpoch])
	}
	// Reset the timestamps, so that our own downtime does not count toward the node timeout.
	if fields[fieldPing] != "0" {
		n.PingSent = now
	}
	if fields[fieldPong] != "0" {
		n.PongAt = now
	}
	if n.Flags&Myself != 0 {
		if s.self != nil {
			return errors.New("more than one node has the myself flag")
		}
		s.self = n
	}
	if !s.add(n) {
		return fmt.Errorf("more than %d nodes", MaxNodes)
	}
	return nil
}

// loadReferences is the second loading pass, run once all nodes are known. It parses masters, slots and
// variables.
func (s *State) loadReferences(fields []string) error {
	if len(fields) == 0 {
		return nil
	}
	if fields[0] == "vars" {
		return s.loadVars(fields[1:])
	}
	n := s.Node(fields[fieldID])
	if master := fields[fieldMaster]; master != "-" {
		if n.Master = s.Node(master); n.Master == nil || n.Master == n {
			return fmt.Errorf("master %q is not listed in the file", master)
		}
		n.ConfigEpoch = 0 // a replica's line shows its master's epoch
	}
	for _, f := range fields[fieldSlots:] {
		if err := s.loadSlots(n, f); err != nil {
			return fmt.Errorf("slots %q: %w", f, err)
		}
	}
	return nil
}

func (s *State) loadVars(fields []string) (err error) {
	for ; len(fields) >= 2; fields = fields[2:] {
		switch value := fields[1]; fields[0] {
		case "currentEpoch":
			s.currentEpoch, err = strconv.ParseUint(value, 10, 64)
		case "lastVoteEpoch":
			s.lastVoteEpoch, err = strconv.ParseUint(value, 10, 64)
		case "shard-id":
			if s.self.Shard = value; !isID(value) {
				err = errors.New("expected 40 hex digits")
			}
		case "authority":
			s.authority, err = parseAuthority(value)
		// In nodes.conf this variable must come after "authority", because loading "authority" resets
		// the fields set here.
		case "asked-epoch":
			s.authority.decisionEpoch, err = strconv.ParseUint(value, 10, 64)
			s.authority.restarted = true
		case "taken-slots":
			err = s.loadTaken(value)
		case "open-slot":
			err = s.loadAppendedOpenSlot(value)
		case "outdated-slots":
			var slots []int
			if slots, err = ParseSlots(value); s.self.IsMaster() {
				s.Outdate(slots)
			}
		}
		if err != nil {
			return fmt.Errorf("%s %q: %w", fields[0], fields[1], err)
		}
	}
	if len(fields) == 1 {
		return fmt.Errorf("%s has no value", fields[0])
	}
	return nil
}

func (s *State) loadTaken(value string) error {
	slots, err := ParseSlots(value)
	if !s.self.IsMaster() {
		return err
	}
	for _, slot := range slots {
		delete(s.slots.importing, slot)
		s.slots.set(slot, s.self)
	}
	return err
}

// loadAppendedOpenSlot parses the output of appendOpenSlot.
func (s *State) loadAppendedOpenSlot(f string) error {
	number, _, open := strings.Cut(f, "-")
	slot, err := parseSlot(number)
	delete(s.slots.migrating, slot)
	delete(s.slots.importing, slot)
	if err != nil || !open {
		return err
	}
	return s.loadOpen(s.self, f)
}

// loadSlots parses a slot field: 5, 7-9, [93->-ID] or [77-<-ID].
func (s *State) loadSlots(n *Node, f string) error {
	if open, ok := strings.CutPrefix(f, "["); ok {
		return s.loadOpen(n, strings.TrimSuffix(open, "]"))
	}
	r, err := parseRange(f)
	if err != nil {
		return err
	}
	for slot := r.First; slot <= r.Last; slot++ {
		if other := s.slots.owner[slot]; other != nil && other != n {
			return fmt.Errorf("slot %d is also assigned to %s", slot, other.ID)
		}
		s.slots.set(slot, n)
	}
	return nil
}

func (s *State) loadOpen(n *Node, f string) error {
	table := s.slots.migrating
	number, id, ok := strings.Cut(f, "->-")
	if !ok {
		table = s.slots.importing
		number, id, ok = strings.Cut(f, "-<-")
	}
	slot, err := parseSlot(number)
	other := s.Node(id)
	switch {
	case !ok:
		return errors.New("expected ->- or -<-")
	case err != nil:
		return err
	case n != s.self:
		return errors.New("only the node with the myself flag can have open slots")
	case other == nil:
		return fmt.Errorf("node %q is not listed in the file", id)
	}
	table[slot] = other
	return nil
}

// loadAddress parses IP:PORT@BUSPORT,HOSTNAME,NAME=VALUE…. Redis 3 omits the bus port, and Redis 7.0
// omits the NAME=VALUE fields.
func (n *Node) loadAddress(f string) (err error) {
	parts := strings.Split(f, ",")
	colon := strings.LastIndexByte(parts[0], ':')
	if colon < 0 {
		return fmt.Errorf("address %q has no port", f)
	}
	n.IP = parts[0][:colon]
	port, bus, hasBus := strings.Cut(parts[0][colon+1:], "@")
	if n.Port, err = parsePort(port); err != nil {
		return err
	}
	if n.BusPort = n.Port + BusPortOffset; hasBus {
		if n.BusPort, err = parsePort(bus); err != nil {
			return err
		}
	}
	if len(parts) == 1 {
		return nil
	}
	n.Hostname = parts[1]
	for _, p := range parts[2:] {
		switch name, value, _ := strings.Cut(p, "="); name {
		case "shard-id":
			if n.Shard = value; !isID(value) {
				return fmt.Errorf("%q is not a valid shard ID", value)
			}
		case "tls-port", "tcp-port":
			if n.OtherPort, err = parsePort(value); err != nil {
				return err
			}
		}
	}
	return nil
}

// BusPortOffset is added to the client port to get the default cluster bus port.
const BusPortOffset = 10000

func parsePort(f string) (int, error) {
	port, err := strconv.ParseUint(f, 10, 16)
	if err != nil {
		return 0, fmt.Errorf("%q is not a port", f)
	}
	return int(port), nil
}

// parseRange parses a slot or a slot range, such as 5 or 7-9.
func parseRange(f string) (r Range, err error) {
	from, to, isRange := strings.Cut(f, "-")
	if r.First, err = parseSlot(from); err != nil {
		return r, err
	}
	if r.Last = r.First; isRange {
		r.Last, err = parseSlot(to)
	}
	return r, err
}

func parseSlot(f string) (int, error) {
	slot, err := strconv.ParseUint(f, 10, 16)
	if err != nil || slot >= Slots {
		return 0, fmt.Errorf("%q is not a slot from 0 to %d", f, Slots-1)
	}
	return int(slot), nil
}

func parseFlags(f string) (flags Flags, err error) {
	if f == "noflags" {
		return 0, nil
	}
next:
	for word := range strings.SplitSeq(f, ",") {
		for _, n := range flagNames {
			if n.name == word {
				flags |= n.flag
				continue next
			}
		}
		return 0, fmt.Errorf("unknown flag %q", word)
	}
	return flags, nil
}

func isID(id string) bool {
	return len(id) == 40 && strings.Trim(id, "0123456789abcdef") == ""
}
