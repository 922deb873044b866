package topology

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/info"
)

func TestRemoveClientData(t *testing.T) {
	signals := []info.Signal{{Example: info.Example{Client: "10.9.9.9:1", ClientName: "billing", User: "alice",
		Text: "User alice has no permissions: 10.0.0.1:6379->10.9.9.9:1, [fd00::9]:2, fd00::9: reset"}}}
	s := Set{Master: Server{Addr: "10.0.0.1:6379"}, Reports: []Report{{Signals: signals}}}
	s.Changes = []Change{{By: "alice"}, {Kind: ChangeUser, Text: "user alice deleted"}}
	i := &s.Master.Info
	i.Signals, i.TopClient.Name, i.AuthFailureHost, i.Busiest.Keys = signals, "billing", "10.9.9.9", []info.Consumer{{Name: "cart"}}
	s.RemoveClientData()
	if text := fmt.Sprint(s); regexp.MustCompile(`10\.9|fd00|billing|alice|cart`).MatchString(text) || !strings.Contains(text, "10.0.0.1:6379->") {
		t.Error(text)
	}
	if signals[0].User != "alice" {
		t.Error("the source was modified")
	}
}
