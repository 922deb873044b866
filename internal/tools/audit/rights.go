package audit

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// neededRights are what a sentinel sends to the servers of a master; docs/operations.md has the same
// list. No-loss operation and a cluster need one more.
func neededRights(f file, master string, cluster bool) [][]any {
	needed := [][]any{
		{"PING"}, {"INFO"}, {"PUBLISH", "__sentinel__:hello", ""}, {"SUBSCRIBE", "__sentinel__:hello"},
		{"SLAVEOF", "NO", "ONE"}, {"CONFIG", "REWRITE"}, {"CLIENT", "KILL", "TYPE", "normal"},
		{"CLIENT", "SETNAME", "x"}, {"CLIENT", "PAUSE", 1}, {"CLIENT", "UNPAUSE"}, {"SCRIPT", "KILL"},
		{"FUNCTION", "KILL"}, {"FAILOVER"},
	}
	for _, d := range f.sentinels("no-loss") {
		if len(d.Args) == 2 && d.Args[0] == master && d.Args[1] != "no" {
			needed = append(needed, []any{"NOLOSS", "OFF", 0})
		}
	}
	if cluster {
		needed = append(needed, []any{"CLUSTER", "INFO"})
	}
	return needed
}

// rights says which of the needed commands a server refuses to the sentinels' user.
func rights(ctx context.Context, conn *client.Conn, d conf.Directive, what, user string, needed [][]any) (findings []Finding) {
	lacks, err := lacking(ctx, conn, needed)
	if len(lacks) > 0 {
		findings = append(findings, at(d, Fault, what+" does not let the sentinels' user send "+strings.Join(lacks, ", "), grant(user, strings.Join(lacks, " +"))))
	}
	switch {
	case isNoPerm(err):
		findings = append(findings, at(d, Warning, what+" does not let the sentinels' user send MULTI", grant(user, "multi +exec")))
	case isBroken(err):
		findings = append(findings, untried(d, what, err))
	}
	return findings
}

// lacking queues the commands in a transaction, where rights are checked, and returns the names of those
// that are refused. The end of the connection drops the transaction: the user need not have the right to
// DISCARD. An error is that of MULTI, or of the connection.
func lacking(ctx context.Context, conn *client.Conn, needed [][]any) (lacks []string, err error) {
	if _, err := conn.Do(ctx, "MULTI"); err != nil {
		return nil, err
	}
	// EXEC of nothing, refused as EXECABORT. Either way the transaction is over: begin another.
	if _, err := conn.Do(ctx, "EXEC"); isBroken(err) {
		return nil, err
	} else if err != nil && strings.Contains(err.Error(), "NOPERM") {
		lacks = append(lacks, "exec")
	}
	if _, err := conn.Do(ctx, "MULTI"); err != nil {
		return lacks, err
	}
	for _, command := range needed {
		switch v, err := conn.Do(ctx, command...); {
		case isBroken(err):
			return lacks, err
		case isNoPerm(err):
			lacks = append(lacks, rightOf(command))
		case err == nil && v.Text() != "QUEUED":
			return lacks, nil // a proxy without transactions: what comes next would not be harmless
		}
	}
	return lacks, nil
}

// rightOf is the name of a command in the rules of a user.
func rightOf(command []any) string {
	name := strings.ToLower(fmt.Sprint(command[0]))
	if len(command) > 1 && (name == "config" || name == "client" || name == "script" || name == "function") {
		name += "|" + strings.ToLower(fmt.Sprint(command[1]))
	}
	return name
}

// untried is about a server that stopped answering before all rights were tried.
func untried(d conf.Directive, what string, err error) Finding {
	return at(d, Fault, what+" stopped answering, so the rights of the user are not known: "+client.Reason(err), "Check again, with a longer --timeout if it is busy.")
}

func grant(user, rights string) string {
	if user == "" {
		user = "default"
	}
	return "ACL SETUSER " + user + " +" + rights + ", there."
}

func isNoPerm(err error) bool {
	var refused *resp.Error
	return errors.As(err, &refused) && refused.Prefix() == "NOPERM"
}

// isBroken reports whether err is of the connection, and no answer of the server.
func isBroken(err error) bool {
	var refused *resp.Error
	return err != nil && !errors.As(err, &refused)
}
