package replication

import (
	"io"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// past is the history that belongs to the data which a server found on disk, and up to where they have it.
type past struct {
	id ReplID
	at Offset
}

// compare finds out whether our data from disk hold writes that the master lacks: it was promoted when it
// had less of our history. The answer to PSYNC does not tell.
func (h *handshake) compare() error {
	if h.opt.Alone == nil || h.past.id == "" {
		return nil
	}
	if err := h.send("INFO", "replication"); err != nil {
		return err
	}
	s, err := h.reply()
	if err != nil {
		return err
	}
	size, ok := resp.ParseInt([]byte(strings.TrimPrefix(s, "$")))
	if !ok || s[0] != '$' || size < 0 || size > info.Longest {
		h.logf(Notice, "(Non critical) Master does not tell its history: %.100s", s)
		return nil
	}
	text := make([]byte, size+int64(len("\r\n")))
	if _, err := io.ReadFull(h.br, text); err != nil {
		return err
	}
	fields := info.Map(string(text))
	lacks := Offset(info.Int(fields["second_repl_offset"], -1)) // the first byte
	if fields["master_replid2"] == string(h.past.id) && lacks > 0 && lacks <= h.past.at {
		h.opt.Alone(h.past.at - lacks + 1)
		h.lacking = true
	}
	return nil
}
