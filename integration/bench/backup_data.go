package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
)

// mixedValueBytes is the approximate size of each value that loadMixed writes.
const mixedValueBytes = 500

// loadMixed writes partly compressible values: half are JSON strings with a TTL, and the rest are hashes,
// lists, sets and sorted sets.
func loadMixed(ctx context.Context, addr string, keys int) error {
	words := strings.Fields("order customer pending shipped delivered invoice payment express standard warehouse returned " +
		"address street london berlin madrid premium account discount voucher basket product quantity review mobile desktop")
	return pipelined(ctx, addr, "", keys, func(first int) request {
		rng := rand.New(rand.NewPCG(uint64(first), 1))
		word := func() string { return words[rng.IntN(len(words))] }
		text := func() string { // about 41 bytes
			return word() + " " + word() + " " + word() + " " + word() + " " + strconv.FormatUint(uint64(rng.Uint32()), 16)
		}
		return func(out []byte, i int) []byte {
			command := [...]string{"SET", "SET", "SET", "SET", "SET", "HSET", "HSET", "RPUSH", "SADD", "ZADD"}[i%10]
			args := []string{command, "item:" + strconv.Itoa(i)}
			for field := range 10 {
				switch command {
				case "SET":
					args = append(args, `"`+words[field]+`":"`+text()+`"`)
				case "HSET":
					args = append(args, words[field], text())
				case "ZADD":
					args = append(args, strconv.Itoa(rng.IntN(1e6)), text())
				default:
					args = append(args, text())
				}
			}
			if command == "SET" {
				args = []string{command, args[1], fmt.Sprintf("{%s}", strings.Join(args[2:], ",")), "EX", "604800"}
			}
			return appendCommand(out, args...)
		}
	})
}
