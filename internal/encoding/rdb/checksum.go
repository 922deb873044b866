package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
)

const (
	checksumLen     = 8
	checksumVersion = 5 // first RDB version with a trailing checksum
)

// Checksum verifies an RDB checksum incrementally. The zero value is ready to use.
type Checksum struct {
	head []byte
	tail []byte // the last bytes, not yet summed: they may be the checksum itself
	crc  uint64
}

// Add processes the next bytes of the file.
func (c *Checksum) Add(p []byte) {
	if len(c.head) < HeaderLen {
		c.head = append(c.head, p[:min(len(p), HeaderLen-len(c.head))]...)
	}
	if len(p) >= checksumLen {
		c.crc = CRC64(c.crc, c.tail)
		c.crc = CRC64(c.crc, p[:len(p)-checksumLen])
		c.tail = append(c.tail[:0], p[len(p)-checksumLen:]...)
		return
	}
	c.tail = append(c.tail, p...)
	if over := len(c.tail) - checksumLen; over > 0 {
		c.crc = CRC64(c.crc, c.tail[:over])
		c.tail = append(c.tail[:0], c.tail[over:]...)
	}
}

// Check returns an error if the checksum is wrong. It is called after the last byte.
func (c *Checksum) Check() error {
	version, err := ParseHeader(c.head)
	if err != nil {
		return err
	}
	if version < checksumVersion {
		return nil
	}
	if len(c.tail) < checksumLen {
		return errors.New("snapshot is truncated")
	}
	want := binary.LittleEndian.Uint64(c.tail)
	if want != 0 && want != c.crc {
		return fmt.Errorf("snapshot checksum mismatch: expected %016x, got %016x", want, c.crc)
	}
	return nil
}
