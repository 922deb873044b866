package dashboard

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// Every line of a server-sent event gets a data prefix, whether it ends in LF, CRLF or CR.
func TestEventsKeepEveryLine(t *testing.T) {
	w := httptest.NewRecorder()
	if !send(w, http.NewResponseController(w), []byte("a\nb\r\nc\rd\r\re")) {
		t.Fatal("nothing was sent")
	}
	if got, want := w.Body.String(), "data: a\ndata: b\ndata: c\ndata: d\ndata: \ndata: e\n\n"; got != want {
		t.Errorf("sent %q, want %q", got, want)
	}
}
