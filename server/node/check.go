package node

import (
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/cluster"
)

// CheckFile returns why a nodes.conf cannot be used, and the line, 0 if it is about none; nil
// if it can.
func CheckFile(text []byte) (line int, err error) {
	opt := cluster.Options{NewID: newID, Offset: func() int64 { return 0 },
		Silence: func() time.Duration { return 0 }}
	if _, err = cluster.Load(asSaved(text), cluster.Config{}, opt, time.Now()); err != nil {
		_, _ = fmt.Sscanf(err.Error(), "line %d:", &line)
	}
	return line, err
}

// asSaved is a nodes.conf in UTF-8, which somebody may have saved with an editor on Windows.
func asSaved(text []byte) []byte { return []byte(conf.UTF8(text)) }

// IsFile reports whether a text looks like a nodes.conf, sound or not.
func IsFile(text []byte) bool {
	s := string(asSaved(text))
	return strings.Contains(s, "\nvars currentEpoch ") || strings.Contains(s, " myself,")
}
