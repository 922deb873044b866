// Package parse parses a sentinel's untrusted input: hello messages and the INFO replies of data nodes.
// It performs no I/O.
package parse

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
)

// WishNote is the message that a master in no-loss mode publishes on frontend.HelloChannel to request a
// change to its in-sync set. Any client could forge it, so it only prompts the sentinel to query the
// master.
const WishNote = "noloss"

// maxHelloLen limits a hello message, in bytes. A typical one has about 150.
const maxHelloLen = 1024

// Hello is a __sentinel__:hello message, in which a sentinel advertises itself and one master's
// configuration.
type Hello struct {
	IP          string // advertised address; may be a host name
	Port        int
	ID          string // 40 hexadecimal digits
	Epoch       uint64 // the sender's current epoch
	Master      string // the master's name
	MasterIP    string
	MasterPort  int
	ConfigEpoch uint64 // the master's config epoch

	Code string // optional MAC keyed by cluster-secret; see package quorum
}

var errHello = errors.New("malformed hello message")

// ReadHello parses the eight comma-separated fields of a hello message, which any client of a data node
// may have published. An optional MAC follows the last field after a colon, where Redis Sentinel
// ignores it.
func ReadHello(b []byte) (Hello, error) {
	if len(b) > maxHelloLen {
		return Hello{}, errHello
	}
	f := strings.Split(string(b), ",")
	if len(f) != 8 {
		return Hello{}, errHello
	}
	h := Hello{IP: f[0], ID: f[2], Master: f[4], MasterIP: f[5]}
	f[7], h.Code, _ = strings.Cut(f[7], ":")
	var errs [4]error
	h.Port, errs[0] = Port(f[1])
	h.Epoch, errs[1] = strconv.ParseUint(f[3], 10, 64)
	h.MasterPort, errs[2] = Port(f[6])
	h.ConfigEpoch, errs[3] = strconv.ParseUint(f[7], 10, 64)
	if errors.Join(errs[:]...) != nil || !IsRunID(h.ID) || !IsWord(h.IP) || !IsWord(h.Master) || !IsWord(h.MasterIP) {
		return Hello{}, errHello
	}
	return h, nil
}

// String returns the message as it is published.
func (h Hello) String() string {
	if h.Code != "" {
		return h.Text() + ":" + h.Code
	}
	return h.Text()
}

// Text returns the message without Code. This is the input to the MAC.
func (h Hello) Text() string {
	return fmt.Sprintf("%s,%d,%s,%d,%s,%s,%d,%d",
		h.IP, h.Port, h.ID, h.Epoch, h.Master, h.MasterIP, h.MasterPort, h.ConfigEpoch)
}

// Port reads a TCP port, 1 to 65535.
func Port(s string) (int, error) { return info.ParsePort(s) }

// IsRunID reports whether s is a valid run ID: 40 lower-case hexadecimal digits.
func IsRunID(s string) bool {
	if len(s) != 40 {
		return false
	}
	for i := range len(s) {
		if c := s[i]; (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return false
		}
	}
	return true
}

// IsHost reports whether s can be advertised as a host in a hello message: printable, with no spaces or
// commas.
func IsHost(s string) bool { return IsWord(s) && !strings.Contains(s, ",") }

// IsWord reports whether s is printable and has no spaces, as required for a field of an event or list.
func IsWord(s string) bool { return info.IsToken(s) }
