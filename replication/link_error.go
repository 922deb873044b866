package replication

import (
	"strings"
	"unicode"

	"github.com/vedette-ha/vedette/internal/client"
)

// linkError describes why the last attempt to connect to the master failed. The zero value means no
// error.
type linkError struct {
	raw  string // the attempt's error text
	text string // shown in INFO: raw, or the text set by Explain
}

// maxLinkErrorLen limits the error text in INFO, in bytes, because the text may come from the master.
const maxLinkErrorLen = 500

// record stores an attempt's error; nil clears it. If the error is unchanged, the text set by Explain
// is kept.
func (f *linkError) record(err error) {
	if err == nil {
		*f = linkError{}
		return
	}
	text := client.Reason(err)
	for _, step := range []string{"ping: -", "auth: -", "psync: -", "sync: -"} {
		text = strings.TrimPrefix(text, step)
	}
	text = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || r == unicode.ReplacementChar {
			return -1
		}
		return r
	}, text[:min(len(text), maxLinkErrorLen)])
	if text != f.raw {
		*f = linkError{text, text}
	}
}

// Explain replaces the last attempt's error in INFO with a more detailed text.
func (n *Node) Explain(text string) {
	if n.link.lastError.raw != "" {
		n.link.lastError.text = text
	}
}
