package parse

import (
	"strings"
	"testing"
)

const runIDa = "0123456789abcdef0123456789abcdef01234567"

func TestParseHello(t *testing.T) {
	ok := "10.0.0.1,26379," + runIDa + ",3,mymaster,10.0.0.9,6379,2"
	tests := []struct {
		name string
		in   string
		want Hello
		ok   bool
	}{
		{"as Redis sends it", ok, Hello{"10.0.0.1", 26379, runIDa, 3, "mymaster", "10.0.0.9", 6379, 2, ""}, true},
		{"host names and IPv6", strings.Replace(strings.Replace(ok, "10.0.0.1", "s1.example", 1), "10.0.0.9", "::1", 1),
			Hello{"s1.example", 26379, runIDa, 3, "mymaster", "::1", 6379, 2, ""}, true},
		{"with a MAC", ok + ":0123abcd", Hello{"10.0.0.1", 26379, runIDa, 3, "mymaster", "10.0.0.9", 6379, 2, "0123abcd"}, true},
		{"seven fields", strings.TrimSuffix(ok, ",2"), Hello{}, false},
		{"nine fields", ok + ",1", Hello{}, false},
		{"port 0", strings.Replace(ok, "26379", "0", 1), Hello{}, false},
		{"port too big", strings.Replace(ok, "26379", "65536", 1), Hello{}, false},
		{"negative epoch", strings.Replace(ok, ",3,", ",-3,", 1), Hello{}, false},
		{"short id", strings.Replace(ok, runIDa, "abc", 1), Hello{}, false},
		{"line break in a name", strings.Replace(ok, "mymaster", "my\nmaster", 1), Hello{}, false},
		{"no name", strings.Replace(ok, "mymaster", "", 1), Hello{}, false},
		{"too long", strings.Replace(ok, "mymaster", strings.Repeat("m", maxHelloLen), 1), Hello{}, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, err := ReadHello([]byte(tt.in))
			if got != tt.want || (err == nil) != tt.ok {
				t.Errorf("ReadHello = %+v, %v; want %+v", got, err, tt.want)
			}
		})
	}
}

// Any accepted hello message round-trips through String and ReadHello.
func FuzzHello(f *testing.F) {
	f.Add([]byte("10.0.0.1,26379," + runIDa + ",3,mymaster,10.0.0.9,6379,2"))
	f.Add([]byte("h,1," + runIDa + ",18446744073709551615,m,::1,65535,0"))
	f.Add([]byte("10.0.0.1,26379," + runIDa + ",3,mymaster,10.0.0.9,6379,2:0123abcd"))
	f.Add([]byte(",,,,,,,"))
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := ReadHello(b)
		if err != nil {
			return
		}
		again, err := ReadHello([]byte(h.String()))
		if err != nil || again != h {
			t.Errorf("%q parsed as %+v, but its encoding %q parsed as %+v, %v", b, h, h, again, err)
		}
	})
}
