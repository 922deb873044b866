package resume

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// scribblingPool overwrites the buffers that it gets, so that any later use of them shows.
type scribblingPool struct{ last []byte }

func (p *scribblingPool) Large(n int) (buf []byte) {
	if cap(p.last) >= n {
		buf, p.last = p.last, nil
	}
	return buf
}

func (p *scribblingPool) Put(buf []byte) bool {
	clear(buf[:cap(buf)])
	p.last = buf[:0]
	return true
}

// Whichever replies are shared, a Pending holds the same as a Log that copies them all.
func TestPendingMatchesLog(t *testing.T) {
	rng, data := rand.New(rand.NewPCG(1, 1)), make([]byte, MaxReplyBytes+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data[:1000])
	p := NewPending(new(scribblingPool))
	var want Log
	for step := range 20_000 {
		reply := data[rng.IntN(500):][:rng.IntN(300)]
		if n := rng.IntN(100); n == 0 {
			reply = data // too large
		} else if n < 10 {
			reply = reply[:minSeparateBytes]
		}
		switch op, cut := rng.IntN(20), rng.IntN(len(reply)+1); {
		case op < 8:
			want.Add(reply)
			p.Add(reply)
		case op < 16:
			want.Add(reply)
			p.AddShared(reply[:cut], reply[cut:])
		case op < 19:
			n := want.first + rng.Uint64N(want.next-want.first+2)
			want.Trim(n)
			p.Trim(n)
		default:
			if got := p.Flatten(); got.first != want.first || got.next != want.next || !bytes.Equal(got.encoded(), want.encoded()) {
				t.Fatalf("step %d: the logs differ", step)
			}
		}
	}
	if p.Reset(0); p.Memory() > maxIdleCapacity {
		t.Errorf("an empty log counts %d bytes", p.Memory())
	}
}

func TestSharedRepliesCountTowardTheLimit(t *testing.T) {
	var p Pending
	for reply := make([]byte, MaxReplyBytes-10); p.Next() < 100; {
		if p.AddShared(reply); p.Memory() > maxLogBytes {
			t.Fatalf("%d replies take %d bytes", p.Next(), p.Memory())
		}
	}
}
