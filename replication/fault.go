package replication

import (
	"strings"
	"unicode"

	"github.com/vedette-ha/vedette/internal/client"
)

// fault is why there is no link to our master: the error that ended the last attempt. The zero value is
// none.
type fault struct {
	told string // the error of the attempt
	text string // for INFO: the same, or what Explain has added
}

// faultMost is how many bytes of an error INFO shows: it may come from the master.
const faultMost = 500

// note stores the error of an attempt, nil after a success. If it is the same as before, the text of
// Explain stays.
func (f *fault) note(err error) {
	if err == nil {
		*f = fault{}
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
	}, text[:min(len(text), faultMost)])
	if text != f.told {
		*f = fault{text, text}
	}
}

// Explain replaces the text that INFO shows for the error of the last attempt, by one that says more.
func (n *Node) Explain(text string) {
	if n.link.fault.told != "" {
		n.link.fault.text = text
	}
}
