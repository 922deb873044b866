package topology

import (
	"net"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
)

// Placeholders for what [Set.RemoveClientData] removes.
const (
	hiddenUser    = "USER"
	hiddenAddress = "ADDRESS"
)

// RemoveClientData removes key names, and the addresses, names and users of clients, for a reader who has not
// logged in. It precedes the diagnosis, so that no finding can contain them. It does not modify the slices that s
// shares with its source.
func (s *Set) RemoveClientData() {
	for _, server := range s.Servers() {
		i := &server.Info
		server.Busiest, i.Busiest, i.TopClient, i.AuthFailureHost = nil, info.Busiest{}, info.TopClient{}, ""
		i.Signals = s.anonymous(i.Signals)
		if server.Stuck != nil {
			server.Stuck = new(*server.Stuck)
			removeSender(&server.Stuck.Request)
		}
	}
	s.Quarantine = quarantine.Status{Refusals: slices.Clone(s.Quarantine.Refusals)}
	for i := range s.Quarantine.Refusals {
		removeSender(&s.Quarantine.Refusals[i].Request)
	}
	s.Reports, s.Changes = slices.Clone(s.Reports), slices.Clone(s.Changes)
	for i := range s.Reports {
		s.Reports[i].Signals = s.anonymous(s.Reports[i].Signals)
	}
	for i := range s.Changes {
		s.Changes[i].RemoveClientData()
	}
}

func removeSender(r *info.RunningRequest) {
	r.Client, r.ClientName = "", ""
	if r.User != "default" {
		r.User = hiddenUser
	}
}

func (s *Set) anonymous(signals []info.Signal) []info.Signal {
	signals = slices.Clone(signals)
	for i := range signals {
		e := &signals[i].Example
		signals[i].Class = s.ClassOf(&signals[i])
		if e.User != "" && e.User != "default" { // every server has that user
			e.Text = strings.NewReplacer("User "+e.User, "User "+hiddenUser, "user "+e.User, "user "+hiddenUser, "user="+e.User, "user="+hiddenUser).Replace(e.Text)
			e.User = hiddenUser
		}
		e.Client, e.ClientName, e.Text = "", "", s.maskAddresses(e.Text)
	}
	return signals
}

func (s *Set) maskAddresses(text string) (masked string) {
	for text != "" {
		end := strings.IndexAny(text+" ", " ,;=()<>-/'\"")
		word := strings.TrimRight(text[:end], ":.")
		end = min(end+1, len(text))
		masked, text = masked+s.maskAddress(word)+text[len(word):end], text[end:]
	}
	return masked
}

// maskAddress hides text if it is an address, unless it is that of a server or sentinel.
func (s *Set) maskAddress(text string) string {
	host, _, err := net.SplitHostPort(text)
	if err != nil {
		host = strings.Trim(text, "[]")
	}
	host, _, _ = strings.Cut(host, "%")
	if net.ParseIP(host) == nil ||
		slices.ContainsFunc(s.Servers(), func(x *Server) bool { return x.Addr == text }) ||
		slices.ContainsFunc(s.Sentinels, func(x Sentinel) bool { return x.Addr == text }) {
		return text
	}
	return hiddenAddress
}

// RemoveClientData removes the author of c, and the name of the user that it is about.
func (c *Change) RemoveClientData() {
	c.By, c.Via = "", ""
	if words := strings.SplitN(c.Text, " ", 3); c.Kind == ChangeUser && len(words) == 3 && words[1] != "default" {
		c.Text = "user " + hiddenUser + " " + words[2]
	}
}
