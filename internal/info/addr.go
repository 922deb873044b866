package info

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"unicode"
)

// Addr is the address of an instance as it is announced: an IP address or a host
// name, and a port. It is compared as text.
type Addr struct {
	Host string
	Port int
}

// String returns host:port, with brackets around an IPv6 address.
func (a Addr) String() string {
	port := strconv.Itoa(a.Port)
	if strings.Contains(a.Host, ":") {
		return "[" + a.Host + "]:" + port
	}
	return a.Host + ":" + port
}

// IsZero reports whether a is the zero Addr.
func (a Addr) IsZero() bool { return a == Addr{} }

// ParseAddr is the inverse of [Addr.String]. The port is 1 to 65535.
func ParseAddr(s string) (Addr, error) {
	host, port, ok := cutPort(s)
	n, err := strconv.ParseUint(port, 10, 16)
	if !ok || err != nil || n == 0 || host == "" {
		return Addr{}, errors.New("invalid address " + strconv.Quote(s))
	}
	return Addr{Host: host, Port: int(n)}, nil
}

// cutPort splits host:port. A host that contains colons must be enclosed in brackets.
func cutPort(s string) (host, port string, ok bool) {
	if inner, found := strings.CutPrefix(s, "["); found {
		host, port, ok = strings.Cut(inner, "]:")
	} else {
		host, port, ok = strings.Cut(s, ":")
	}
	return host, port, ok && !strings.ContainsAny(host, "[]")
}

// Compare orders addresses by host, then by port.
func (a Addr) Compare(b Addr) int {
	return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Port, b.Port))
}

// MarshalText encodes a as host:port, or as empty text if a is zero.
func (a Addr) MarshalText() ([]byte, error) {
	if a.IsZero() {
		return nil, nil
	}
	return []byte(a.String()), nil
}

// UnmarshalText reads what MarshalText wrote.
func (a *Addr) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		*a = Addr{}
		return nil
	}
	parsed, err := ParseAddr(string(text))
	if err != nil {
		return err
	}
	*a = parsed
	return nil
}

// ParsePort parses a TCP port from 1 to 65535.
func ParsePort(s string) (int, error) {
	p, err := strconv.ParseUint(s, 10, 16)
	if err == nil && p == 0 {
		err = errors.New("port 0")
	}
	return int(p), err
}

// IsToken reports whether s is not empty and has no spaces or control characters, so that it is safe
// as one argument in a configuration file or an event.
func IsToken(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r == ' ' || unicode.IsControl(r) })
}
