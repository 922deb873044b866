package raftstore

import (
	"bytes"
	"encoding/json"

	"github.com/hashicorp/go-hclog"
	"github.com/rs/zerolog"
)

// RaftLogger forwards the Raft library's log at debug level. The sentinel itself logs the events that
// matter to operators, such as leader changes and unreachable peers.
func RaftLogger(log zerolog.Logger) hclog.Logger {
	if log.GetLevel() > zerolog.DebugLevel {
		return hclog.NewNullLogger()
	}
	return hclog.New(&hclog.LoggerOptions{
		Name: "raft", Level: hclog.Info, Output: raftLogWriter{log}, JSONFormat: true,
	})
}

// raftLogWriter converts the library's JSON log lines to zerolog events.
type raftLogWriter struct{ log zerolog.Logger }

func (l raftLogWriter) Write(line []byte) (int, error) {
	var fields map[string]any
	if err := json.Unmarshal(bytes.TrimSpace(line), &fields); err != nil {
		l.log.Debug().Bytes("raft", line).Msg("raft")
		return len(line), nil
	}
	msg, _ := fields["@message"].(string)
	for _, k := range []string{"@message", "@level", "@module", "@timestamp"} {
		delete(fields, k)
	}
	l.log.Debug().Fields(fields).Msg("raft: " + msg)
	return len(line), nil
}
