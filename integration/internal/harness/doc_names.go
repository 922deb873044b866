package harness

import "fmt"

// PageNames returns pairs for [strings.NewReplacer] that turn the addresses and directories of s into the manual's.
// With the network "10.0.0", the first server becomes 10.0.0.1:6379, and the first sentinel 10.0.0.1:26379.
func (s *Set) PageNames(network string) (oldnew []string) {
	for i, p := range s.Servers {
		oldnew = append(oldnew, p.Addr(), fmt.Sprintf("%s.%d:6379", network, i+1), p.Dir, "/var/lib/vedette")
	}
	for i, p := range s.Sentinels {
		oldnew = append(oldnew, p.Addr(), fmt.Sprintf("%s.%d:26379", network, i+1))
	}
	return oldnew
}
