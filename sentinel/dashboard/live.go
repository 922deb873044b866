package dashboard

import (
	"bytes"
	"hash/fnv"
	"net/http"
	"time"

	"github.com/vedette-ha/vedette/internal/web"
)

const (
	// maxStreams limits concurrent event streams. Further requests get 503 with Retry-After.
	maxStreams = 64
	// livePeriod is the refresh interval of a live page. Sentinel events trigger an earlier refresh.
	livePeriod = time.Second
	// minUpdateInterval coalesces bursts of events into one update.
	minUpdateInterval = 100 * time.Millisecond
	// maxStreamRate limits a stream's bandwidth, so that large pages are updated less often.
	maxStreamRate = 256 << 10 // bytes per second
	// keepAliveInterval is how often an idle stream sends a keep-alive comment.
	keepAliveInterval = 15 * time.Second
)

// stream sends render's output as a server-sent event whenever it changes. It re-renders after each
// sentinel event and once a second.
func (d *dashboard) stream(w http.ResponseWriter, r *http.Request, master string, render func() ([]byte, error)) {
	select {
	case d.streams <- struct{}{}:
		defer func() { <-d.streams }()
	default:
		w.Header().Set("Retry-After", "10")
		web.WriteText(w, http.StatusServiceUnavailable, "too many dashboard pages are open for live updates")
		return
	}
	out := web.Stream(w)
	var last uint64
	sent := time.Now()
	for {
		_, more := d.Events(master, maxEventID, 1)
		text, err := render()
		if err != nil {
			return // the browser will reconnect
		}
		h := fnv.New64a()
		_, _ = h.Write(text)
		delay := minUpdateInterval
		if sum := h.Sum64(); sum != last || time.Since(sent) > keepAliveInterval {
			if sum == last {
				text = nil
			}
			if !send(w, out, text) {
				return
			}
			last, sent = sum, time.Now()
			delay = max(delay, time.Duration(len(text))*time.Second/maxStreamRate)
		}
		if !pause(r, delay, nil) || !pause(r, livePeriod, more) {
			return
		}
	}
}

// maxEventID matches no events. It is used to obtain only the notification channel.
const maxEventID = 1<<63 - 1

// pause waits for d or until wake fires. It returns false if the client has disconnected.
func pause(r *http.Request, d time.Duration, wake <-chan struct{}) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-wake:
	case <-r.Context().Done():
		return false
	}
	return true
}

// send writes one server-sent event, or a keep-alive comment if text is nil.
func send(w http.ResponseWriter, out *http.ResponseController, text []byte) bool {
	var b bytes.Buffer
	if text == nil {
		b.WriteString(":\n\n")
	} else {
		// A bare CR also ends a line in SSE, so normalize line endings to give every line its data
		// prefix.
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
