package command

import (
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/json"
)

// Payload is the value that the third argument of a command says: of JSON.SET or RESTORE.
type Payload struct {
	text  []byte    // JSON
	doc   *json.Doc // the same
	value keyspace.Value
	err   error
}

// PayloadReader returns what reads the third argument of a command, nil if it has no payload. Any goroutine
// may call it.
func PayloadReader(name string, o *Options) func(arg []byte) *Payload {
	switch name {
	case "JSON.SET":
		return func(arg []byte) *Payload {
			p := &Payload{}
			if p.text, p.err = parseJSON(arg); p.err == nil {
				p.doc = json.New(p.text)
			}
			return p
		}
	case "RESTORE", "RESTORE-ASKING":
		limits, unsummed := o.Limits, o.SkipChecksums
		return func(arg []byte) *Payload {
			p := &Payload{}
			p.value, p.err = readDump(arg, unsummed, &limits)
			return p
		}
	}
	return nil
}

func readDump(dump []byte, unsummed bool, l *codec.Limits) (keyspace.Value, error) {
	parse := rdb.ParseDump
	if unsummed {
		parse = rdb.ParseDumpNoChecksum
	}
	read, err := parse(dump)
	if err != nil {
		return keyspace.Value{}, err
	}
	return codec.Read(&read, l)
}
