package replication

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// psync sends PSYNC and parses the reply. full is nil if the master grants a partial resync.
func (h *handshake) psync() (o Outcome, full *FullSync, err error) {
	if err := h.sendPSYNC(); err != nil {
		return o, nil, err
	}
	s, err := h.psyncReply()
	if err != nil {
		if timedOut(err) {
			h.logTimeout("no reply to PSYNC")
		}
		h.logf(Warning, "Master did not reply to PSYNC, will try later")
		if h.failover {
			err = fmt.Errorf("%w: %w", errTakeOverUnknown, err)
		}
		return o, nil, err
	}
	status, rest, _ := strings.Cut(s, " ")
	switch {
	case status == "+FULLRESYNC":
		h.accepted = true
		full, err = h.fullResync(rest)
		return o, full, err
	case status == "+CONTINUE":
		h.accepted = true
		h.logf(Notice, "Successful partial resynchronization with master.")
		if id := strings.TrimSpace(rest); len(id) == replIDLen {
			o.NewID = ReplID(id)
		}
		return o, nil, nil
	case h.failover:
		return o, nil, fmt.Errorf("%w: %s", errTakeOverRefused, s)
	case status == "-NOMASTERLINK" || status == "-LOADING" || status == "-MASTERDOWN":
		h.logf(Notice, "Master is currently unable to PSYNC but should be in the future: %s", s)
		return o, nil, fmt.Errorf("psync: %s", s)
	}
	full, err = h.legacySync(s)
	return o, full, err
}

func (h *handshake) sendPSYNC() error {
	args := []string{"PSYNC", "?", "-1"}
	if h.replID != "" {
		args = []string{"PSYNC", string(h.replID), strconv.FormatInt(int64(h.offset)+1, 10)}
		h.logf(Notice, "Trying a partial resynchronization (request %s:%s).", args[1], args[2])
	} else {
		h.logf(Notice, "Partial resynchronization not possible (no cached master)")
	}
	if h.failover {
		args = append(args, "FAILOVER")
	}
	return h.send(args...)
}

// psyncReply reads the next line, skipping the keepalive newlines that a master sends while it prepares
// a snapshot.
func (h *handshake) psyncReply() (string, error) {
	for {
		s, err := h.readLine()
		if err != nil || s != "" {
			return s, err
		}
	}
}

// fullResync parses the arguments of +FULLRESYNC <replid> <offset>.
func (h *handshake) fullResync(rest string) (*FullSync, error) {
	id, off, _ := strings.Cut(rest, " ")
	offset, ok := resp.ParseInt([]byte(strings.TrimSpace(off)))
	if len(id) != replIDLen || !ok || offset < 0 {
		h.logf(Warning, "Master replied with wrong +FULLRESYNC syntax.")
		return nil, fmt.Errorf("psync: wrong +FULLRESYNC %q", rest)
	}
	h.logf(Notice, "Full resync from master: %s:%d", id, offset)
	return &FullSync{ReplID: ReplID(id), Offset: Offset(offset)}, nil
}

// legacySync falls back to SYNC for a master without PSYNC.
func (h *handshake) legacySync(reply string) (*FullSync, error) {
	if !strings.HasPrefix(reply, "-ERR") {
		h.logf(Warning, "Unexpected reply to PSYNC from master: %s", reply)
	} else {
		h.logf(Notice, "Master does not support PSYNC or is in error state (reply: %s)", reply)
	}
	h.logf(Notice, "Retrying with SYNC...")
	if err := h.send("SYNC"); err != nil {
		return nil, err
	}
	return &FullSync{Offset: -1}, nil
}
