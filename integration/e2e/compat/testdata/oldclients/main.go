// Command oldclients calls the typed commands of an older go-redis, and exits at the first that fails.
//
//	oldclients v8|v9 HOST:PORT
package main

import (
	"context"
	"fmt"
	"os"

	v8 "github.com/go-redis/redis/v8"
	v9 "github.com/redis/go-redis/v9"
)

type result interface {
	Args() []any
	Err() error
}

func check(results ...result) {
	for _, r := range results {
		if r.Err() != nil {
			fmt.Println(r.Args(), r.Err())
			os.Exit(1)
		}
	}
}

func main() {
	ctx, addr := context.Background(), os.Args[2]
	if os.Args[1] == "v8" {
		c := v8.NewClient(&v8.Options{Addr: addr, ReadTimeout: -1})
		claim := &v8.XAutoClaimArgs{Stream: "s", Group: "g", Consumer: "c", Start: "0"}
		check(c.XInfoStream(ctx, "s"))
		check(c.XInfoStreamFull(ctx, "s", 0), c.XInfoGroups(ctx, "s"), c.XInfoConsumers(ctx, "s", "g"), c.XPending(ctx, "s", "g"),
			c.XAutoClaim(ctx, claim), c.XAutoClaimJustID(ctx, claim), c.Command(ctx), c.SlowLogGet(ctx, 1))
		return
	}
	for _, protocol := range []int{2, 3} {
		c := v9.NewClient(&v9.Options{Addr: addr, ReadTimeout: -1, Protocol: protocol})
		claim := &v9.XAutoClaimArgs{Stream: "s", Group: "g", Consumer: "c", Start: "0"}
		check(c.XInfoStream(ctx, "s"))
		check(c.XInfoStreamFull(ctx, "s", 0), c.XInfoGroups(ctx, "s"), c.XInfoConsumers(ctx, "s", "g"), c.XPending(ctx, "s", "g"),
			c.XAutoClaim(ctx, claim), c.XAutoClaimJustID(ctx, claim), c.Command(ctx), c.SlowLogGet(ctx, 1), c.ClientInfo(ctx),
			c.ACLLog(ctx, 1), c.FunctionList(ctx, v9.FunctionListQuery{WithCode: true}), c.FunctionStats(ctx), c.InfoMap(ctx))
	}
}
