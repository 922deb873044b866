//go:build linux

package sandbox

import (
	"context"
	"fmt"
)

// LimitRate limits all traffic to a host until heal is called. Calls for one host must not overlap.
func (n *Network) LimitRate(host, megabits int) (heal func() error, err error) {
	tc := func(format string, args ...any) error {
		_, err := n.Hub.Run(context.Background(), fmt.Sprintf(format+"\n", args...), "tc", "-batch", "-")
		return err
	}
	return func() error { return tc("qdisc del dev p%d root", host) },
		tc("qdisc add dev p%d root tbf rate %dmbit burst 32k latency 50ms", host, megabits)
}

// DropLarge silently discards the IP packets on links that exceed mtu bytes, until heal is called.
func (n *Network) DropLarge(links []Link, mtu int) (heal func() error, err error) {
	var rules []string
	for _, l := range links {
		rules = append(rules, fmt.Sprintf("iifname p%d oifname p%d ether type ip meta length > %d drop", l.From, l.To, mtu))
	}
	return n.filter(rules)
}
