package shards

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Node is a node that one talks to.
type Node struct {
	ID   string
	Addr string // host:port
	Conn *client.Conn

	login []any // the arguments of AUTH; nil: no password
}

func loginOf(o client.Options) []any {
	switch {
	case o.Password == "":
		return nil
	case o.Username == "":
		return []any{o.Password}
	}
	return []any{o.Username, o.Password}
}

// migrateAuth returns the options with which MIGRATE logs in at the target. A target without a password gets none,
// since it would reject them.
func migrateAuth(ctx context.Context, to Node) []any {
	if to.login == nil {
		return nil
	}
	if _, err := to.Conn.Do(ctx, append([]any{"AUTH"}, to.login...)...); err != nil {
		return nil
	}
	if len(to.login) == 1 {
		return append([]any{"AUTH"}, to.login...)
	}
	return append([]any{"AUTH2"}, to.login...)
}

func migrateCommand(to Node, options []any, keys []string) []any {
	host, port, _ := net.SplitHostPort(to.Addr)
	command := append([]any{"MIGRATE", host, port, "", 0, strconv.Itoa(migratePatience)}, options...)
	command = append(command, "KEYS")
	for _, key := range keys {
		command = append(command, key)
	}
	return command
}

func texts(v resp.Value) (list []string) {
	for _, element := range v.Array {
		list = append(list, element.Text())
	}
	return list
}

const (
	// keysAtOnce is how many keys one MIGRATE takes: both nodes are busy with them meanwhile.
	keysAtOnce = 100
	// migratePatience is how long the source may wait for the target.
	migratePatience = 5000 // ms
)

// Move gives slots with their keys to another master, key by key, while clients use them. others are
// the masters that learn at once who has them; all the rest hear of it. All slots are open at the
// same time, so give it some tens.
func Move(ctx context.Context, slots []int, from, to Node, others []Node) (keys int, err error) {
	if err := setSlots(ctx, slots, to, "IMPORTING", from.ID); err != nil {
		return 0, err
	}
	if err := setSlots(ctx, slots, from, "MIGRATING", to.ID); err != nil {
		return 0, err
	}
	if keys, err = moveKeys(ctx, slots, from, to); err != nil {
		return keys, fmt.Errorf("move keys from %s to %s: %w", from.Addr, to.Addr, err)
	}
	for _, n := range append([]Node{to, from}, others...) { // the new owner first: else the slots have none if we die here
		err := setSlots(ctx, slots, n, "NODE", to.ID)
		if err != nil && (n.ID == to.ID || !isDemoted(err)) {
			return keys, err
		}
	}
	return keys, nil
}

// isDemoted reports whether CLUSTER SETSLOT failed because the node has lost its last slot, and become a replica.
func isDemoted(err error) bool { return mentions(err, "only with masters") }

func setSlots(ctx context.Context, slots []int, at Node, what, id string) error {
	var commands [][]any
	for _, s := range slots {
		commands = append(commands, []any{"CLUSTER", "SETSLOT", s, what, id})
	}
	if _, err := flight(ctx, at.Conn, commands); err != nil {
		return fmt.Errorf("CLUSTER SETSLOT … %s at %s: %w", what, at.Addr, err)
	}
	return nil
}

// moveKeys goes on until the slots are empty at the source.
func moveKeys(ctx context.Context, slots []int, from, to Node) (moved int, err error) {
	auth := migrateAuth(ctx, to)
	for ctx.Err() == nil {
		var ask, move [][]any
		for _, s := range slots {
			ask = append(ask, []any{"CLUSTER", "GETKEYSINSLOT", s, keysAtOnce})
		}
		names, err := flight(ctx, from.Conn, ask)
		if err != nil {
			return moved, err
		}
		for _, v := range names {
			if len(v.Array) == 0 {
				continue
			}
			move = append(move, migrateCommand(to, auth, texts(v)))
			moved += len(v.Array)
		}
		if len(move) == 0 {
			return moved, nil
		}
		if _, err := flight(ctx, from.Conn, move); err != nil {
			return moved, err
		}
	}
	return moved, context.Cause(ctx)
}

// flight sends several commands at once. The first error reply is an error.
func flight(ctx context.Context, conn *client.Conn, commands [][]any) (answers []resp.Value, err error) {
	for _, c := range commands {
		if err := conn.Send(c...); err != nil {
			return nil, err
		}
	}
	if err := conn.Flush(ctx); err != nil {
		return nil, err
	}
	for range commands {
		v, failed := conn.Receive(ctx)
		if failed != nil && v.Err() == nil {
			return nil, failed
		}
		if err == nil {
			err = v.Err()
		}
		answers = append(answers, v)
	}
	return answers, err
}
