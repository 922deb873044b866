package stuck

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/server/command"
)

// Call is a command with its arguments.
type Call struct {
	Cmd  *command.Command
	Args [][]byte
}

// Transaction gives access to the queued commands of an EXEC.
type Transaction interface {
	Len() int
	At(i int) Call
}

// work is what has one identity: a single call, or a whole transaction.
type work interface {
	Transaction
	job() string
}

func (c Call) Len() int    { return 1 }
func (c Call) At(int) Call { return c }

// job returns [info.RunningRequest.Job]. A script is the same job whether EVAL or EVALSHA runs it, because
// clients and proxies change one into the other.
func (c Call) job() string {
	switch {
	case !c.Cmd.Script:
		return clip(strings.ToLower(c.Cmd.Full))
	case strings.HasPrefix(c.Cmd.Name, "FCALL"):
		return clip(quarantine.FunctionPrefix + strings.ToLower(clip(c.Args[1])))
	case strings.HasPrefix(c.Cmd.Name, "EVALSHA"):
		return strings.ToLower(clip(c.Args[1]))
	}
	sum := sha1.Sum(c.Args[1])
	return hex.EncodeToString(sum[:])
}

// Script identifies the script or function that c runs, and is empty for any other command.
func (c Call) Script() string {
	if !c.Cmd.Script || len(c.Args) < 2 {
		return ""
	}
	return c.job()
}

// operands returns the arguments that follow those that name the job.
func (c Call) operands() [][]byte {
	if c.Cmd.Script {
		return c.Args[2:]
	}
	return c.Args[1:]
}

func clip[T string | []byte](name T) string {
	return string(name[:min(len(name), info.MaxRequestText)])
}

// wholeTransaction is a transaction in which no single command is to blame.
type wholeTransaction struct{ Transaction }

// A transaction is named after the first maxJobNames different commands among its first maxCalls.
const maxJobNames, maxCalls = 4, 1024

func (t wholeTransaction) job() string {
	var names []string
	for i := 0; i < min(t.Len(), maxCalls) && len(names) < maxJobNames; i++ {
		name := strings.ToLower(t.At(i).Cmd.Full)
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return clip(quarantine.TransactionPrefix + strings.Join(names, "+"))
}

// sender is what a digest covers besides the request itself.
type sender struct {
	key  string // of the digest
	user string
	db   int
}

// digestOfRequest returns [info.RunningRequest.Digest].
func (s sender) digestOfRequest(w work) string {
	d := s.begin(w)
	d.number(w.Len())
	for i := 0; i < w.Len() && d.budget > 0; i++ {
		call := w.At(i)
		operands := call.operands()
		d.text([]byte(call.job()))
		d.number(len(operands))
		for j := 0; j < len(operands) && d.budget > 0; j++ {
			d.text(operands[j])
		}
	}
	return d.sum()
}

// digestOfKey returns [info.RunningRequest.KeyDigest].
func (s sender) digestOfKey(w work) string {
	d := s.begin(w)
	if key, found := mainKey(w); found {
		d.text(key)
	}
	return d.sum()
}

// mainKey returns the first key of a call. For a transaction, it is the one that most calls have, or else the earliest,
// because the others often contain the ID of a job.
func mainKey(w work) (main []byte, found bool) {
	counts, most := map[string]int{}, 0
	for i := range min(w.Len(), maxCalls) {
		call := w.At(i)
		keys := call.Cmd.InSlots(nil, call.Args)
		if len(keys) == 0 {
			continue
		}
		name := string(keys[0][:min(len(keys[0]), argumentEndBytes)])
		counts[name]++
		if counts[name] > most {
			main, most = keys[0], counts[name]
		}
	}
	return main, most > 0
}

// A digest covers the length and both ends of each argument, and ends after maxDigestBytes. That bounds the time
// for which it delays the event loop.
const argumentEndBytes, maxDigestBytes = 4 << 10, 256 << 10

type digest struct {
	mac    hash.Hash
	budget int // bytes
}

func (s sender) begin(w work) *digest {
	d := &digest{mac: hmac.New(sha256.New, []byte(s.key)), budget: maxDigestBytes}
	d.text([]byte(s.user))
	d.number(s.db)
	d.text([]byte(w.job()))
	return d
}

func (d *digest) write(b []byte) {
	d.mac.Write(b)
	d.budget -= len(b)
}

func (d *digest) number(n int) { d.write(binary.BigEndian.AppendUint64(nil, uint64(n))) }

func (d *digest) text(b []byte) {
	d.number(len(b))
	if len(b) > 2*argumentEndBytes {
		d.write(b[:argumentEndBytes])
		b = b[len(b)-argumentEndBytes:]
	}
	d.write(b)
}

func (d *digest) sum() string { return hex.EncodeToString(d.mac.Sum(nil)[:12]) }
