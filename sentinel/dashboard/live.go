package dashboard

import (
	"bytes"
	"hash/fnv"
	"net/http"
	"time"

	"github.com/vedette-ha/vedette/internal/web"
)

const (
	// streamsMax is how many pages may be live at once; the others are told to come again.
	streamsMax = 64
	// livePeriod is how often a page is updated. An event is shown at once.
	livePeriod = time.Second
	// liveRest is the least pause between two versions of a page: events come in bursts.
	liveRest = 100 * time.Millisecond
	// liveRate bounds what one page costs: with a thousand masters it is sent less often.
	liveRate = 256 << 10 // bytes a second
	// aliveEvery is how often a stream without news shows that it lives.
	aliveEvery = 15 * time.Second
)

// stream sends what render returns, as server-sent events, whenever it has changed: at each
// event of a master (of any, if master is empty), and once a second.
func (d *dashboard) stream(w http.ResponseWriter, r *http.Request, master string, render func() ([]byte, error)) {
	select {
	case d.streams <- struct{}{}:
		defer func() { <-d.streams }()
	default:
		w.Header().Set("Retry-After", "10")
		web.WriteText(w, http.StatusServiceUnavailable, "too many live pages are open")
		return
	}
	out := web.Stream(w)
	var last uint64
	sent := time.Now()
	for {
		_, more := d.Events(master, newestEvent, 1)
		text, err := render()
		if err != nil {
			return // the browser connects again
		}
		h := fnv.New64a()
		_, _ = h.Write(text)
		rest := liveRest
		if sum := h.Sum64(); sum != last || time.Since(sent) > aliveEvery {
			if sum == last {
				text = nil
			}
			if !send(w, out, text) {
				return
			}
			last, sent = sum, time.Now()
			rest = max(rest, time.Duration(len(text))*time.Second/liveRate)
		}
		if !pause(r, rest, nil) || !pause(r, livePeriod, more) {
			return
		}
	}
}

// newestEvent is an id behind all that exist: what is asked for is the channel.
const newestEvent = 1<<63 - 1

// pause waits, at most until news come. It is false when the client is gone.
func pause(r *http.Request, d time.Duration, news <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-news:
	case <-r.Context().Done():
		return false
	}
	return true
}

// send writes one event, or a comment if there is no text.
func send(w http.ResponseWriter, out *http.ResponseController, text []byte) bool {
	var b bytes.Buffer
	if text == nil {
		b.WriteString(":\n\n")
	} else {
		// A carriage return alone ends a line, too: what follows would be no data.
		text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
		for line := range bytes.SplitSeq(text, []byte("\n")) {
			b.WriteString("data: ")
			b.Write(line)
			b.WriteByte('\n')
		}
		b.WriteByte('\n')
	}
	web.ExtendWriteDeadline(out)
	_, err := w.Write(b.Bytes())
	return err == nil && out.Flush() == nil
}
