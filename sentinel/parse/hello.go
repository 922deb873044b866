// Package parse reads what a sentinel is told by others, who cannot be trusted: hello messages, and the
// INFO of data nodes. It is pure.
package parse

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
)

// WishNote is what a master in no-loss operation publishes on frontend.HelloChannel when it wishes another set
// of copies. Other clients could publish it, too, so it only makes us ask the master.
const WishNote = "noloss"

// longestHello is the limit of a hello message, in bytes; a real one has about 150.
const longestHello = 1024

// Hello is what a sentinel says about itself and one master.
type Hello struct {
	IP          string // announced, may be a host name
	Port        int
	ID          string // 40 hexadecimal digits
	Epoch       uint64 // its current epoch
	Master      string // the master's name
	MasterIP    string
	MasterPort  int
	ConfigEpoch uint64 // of that master's address

	Code string // proves the cluster-secret, see package quorum; empty: none
}

var errHello = errors.New("malformed hello message")

// ReadHello reads the eight comma-separated fields of a hello message, which may come from anyone who
// may publish on a data node. The code follows the last field after a colon: Redis's sentinels read only
// the number before it.
func ReadHello(b []byte) (Hello, error) {
	if len(b) > longestHello {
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

// Text returns the message without the code, which is calculated from it.
func (h Hello) Text() string {
	return fmt.Sprintf("%s,%d,%s,%d,%s,%s,%d,%d",
		h.IP, h.Port, h.ID, h.Epoch, h.Master, h.MasterIP, h.MasterPort, h.ConfigEpoch)
}

// Port reads a TCP port, 1 to 65535.
func Port(s string) (int, error) { return info.ParsePort(s) }

// IsRunID says whether s looks like the id of a Redis process: 40 lower-case
// hexadecimal digits.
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

// IsHost reports whether s can be announced as a host: a word without the comma that separates the
// fields of a hello.
func IsHost(s string) bool { return IsWord(s) && !strings.Contains(s, ",") }

// IsWord says whether s can be a field of an event or of a list: printable and
// without spaces.
func IsWord(s string) bool { return info.IsToken(s) }
