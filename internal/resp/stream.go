package resp

import "fmt"

// CheckStreamed returns an error if the result of [Parser.Next] cannot be part of a replication stream. That has
// no inline commands, so one means that the reader has started inside a command.
//
// An empty line is padding. It stands for bytes that another server may have as commands, so a reader must not
// record an offset after it until the next command begins.
func CheckStreamed(args [][]byte, encoded []byte) error {
	if len(args) > 0 && encoded[0] != '*' {
		return fmt.Errorf("%.20q does not begin a command", encoded)
	}
	return nil
}
