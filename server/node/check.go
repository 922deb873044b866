package node

import (
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/cluster"
)

// CheckFile validates the contents of a nodes.conf. On error it also returns the line number, or 0 if
// no single line is at fault.
func CheckFile(text []byte) (line int, err error) {
	opt := cluster.Options{NewID: newID, Offset: func() int64 { return 0 },
		Silence: func() time.Duration { return 0 }}
	if _, err = cluster.Load(toUTF8(text), cluster.Config{}, opt, time.Now()); err != nil {
		_, _ = fmt.Sscanf(err.Error(), "line %d:", &line)
	}
	return line, err
}

// toUTF8 normalizes the encoding of a nodes.conf, which may have been saved by a Windows editor.
func toUTF8(text []byte) []byte { return []byte(conf.UTF8(text)) }

// IsFile reports whether text looks like a nodes.conf, even a corrupt one.
func IsFile(text []byte) bool {
	s := string(toUTF8(text))
	return strings.Contains(s, "\nvars currentEpoch ") || strings.Contains(s, " myself,")
}
