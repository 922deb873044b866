package judge

import (
	"fmt"
	"slices"
	"time"
)

// KeyReturned is the violation of a cache's promise that it is never older than empty.
const KeyReturned = "key-returned"

// standbyLag is how far a connected standby may be behind.
const standbyLag = 2 * time.Second

// A Forfeit is the loss that an operator accepts by promoting the standby. The zero value covers no write.
type Forfeit struct {
	Separated time.Time // when the link between the sites failed
	Stopped   time.Time // when the active site had stopped
}

// covers reports whether the active site can have acknowledged w before it stopped, without the standby having it.
func (f Forfeit) covers(w Write) bool {
	return w.Sent.After(f.Separated.Add(-standbyLag)) && w.Sent.Before(f.Stopped)
}

func (r *Round) keyReturned() string {
	if r.Final == nil {
		return ""
	}
	i := slices.IndexFunc(r.Deleted, r.Final.Has)
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("key %d exists, although all servers had deleted it", r.Deleted[i])
}
