package server

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/loader"
)

// restorePlayer is the loader.Player of a restore. Unlike the server's own files, an upload is a client's
// input: it may change only the dataset, may add only code that the client could load itself, and fails
// if one of its commands does.
//
// The table of proxy sessions is left alone. It describes this server's clients, and keeping it prevents
// a proxy from resending a write that was executed before the restore.
type restorePlayer struct {
	*player
	may codePermissions
	// keepModules keeps the modules that the file lacks. The configuration may have loaded them.
	keepModules bool
	err         error // the failure of Indexes, which cannot return it
}

// codePermissions lists the kinds of code that a restore may add.
type codePermissions struct{ functions, modules bool }

var (
	errRestoreFunctions = errors.New("the upload defines a function library, and this client may not run FUNCTION LOAD")
	errRestoreModules   = errors.New("the upload defines a module that this server does not have, and this client " +
		"may not run MODULE RESTORE (see enable-module-command)")
)

// codePermissions returns the kinds of code that c may load.
func (c *session) codePermissions() codePermissions {
	may := func(container, sub string) bool {
		parent := c.srv.table.Original([]byte(container))
		cmd := parent.Sub([]byte(sub))
		return slices.Contains(c.srv.table.All(), parent) && // rename-command has not disabled it
			!(cmd.Has(command.Protected) && c.srv.checkProtected(c, cmd) != nil) &&
			c.aclDenial(cmd, [][]byte{[]byte(container), []byte(sub)}, 0).Reason == acl.Allowed
	}
	return codePermissions{functions: may("FUNCTION", "LOAD"), modules: may("MODULE", "RESTORE")}
}

func (p *restorePlayer) Libraries(sources [][]byte) error {
	present := p.s.code.Engine.Codes()
	for _, source := range sources {
		if !p.may.functions && !slices.ContainsFunc(present, func(code []byte) bool { return bytes.Equal(code, source) }) {
			return errRestoreFunctions
		}
	}
	return p.player.Libraries(sources)
}

// Indexes defines the file's modules and search indexes. It ignores proxy sessions and slot migration
// state, which are stored as PING commands.
func (p *restorePlayer) Indexes(commands [][]byte) {
	var wanted [][]byte
	for _, encoded := range commands {
		args, _, err := new(resp.Parser).Next(encoded, &p.s.limitsStream)
		switch {
		case err != nil || len(args) == 0:
			p.err = errors.New("an index definition cannot be parsed")
			return
		case resp.Is(args[0], "PING"):
			continue
		case resp.Is(args[0], "MODULE") && !p.may.modules && !p.s.code.HasModule(args):
			p.err = errRestoreModules
			return
		}
		wanted = append(wanted, encoded)
	}
	p.s.defineIndexes(p.s.code.DefineModules(wanted, p.keepModules), false)
}

func (p *restorePlayer) Run(args [][]byte) error {
	if p.err != nil {
		return p.err
	}
	cmd, err := p.find(args)
	if errors.As(err, new(loader.UnknownCommand)) {
		return fmt.Errorf("unknown command %.64q", args[0])
	}
	if err != nil {
		return err
	}
	switch cmd.Name {
	case "MULTI", "EXEC", "PING", "PUBLISH", "SPUBLISH", "REPLCONF", "SCRIPT LOAD", "SCRIPT FLUSH",
		"CLUSTER SYNCSLOTS", "CLUSTER SETSLOT", "CLUSTER FAILOVER":
		return nil // part of a replication stream, but not of the dataset
	case "SELECT":
	case "FUNCTION LOAD", "FUNCTION RESTORE":
		if !p.may.functions {
			return errRestoreFunctions
		}
	case "MODULE RESTORE":
		if !p.may.modules && !p.s.code.HasModule(args) {
			return errRestoreModules
		}
	case "MODULE UNLOAD":
		return nil
	default:
		// MIGRATE and the commands of modules and functions are replicated as their effects.
		if !cmd.Has(command.Write) && cmd.Name != "PFCOUNT" || cmd.Name == "MIGRATE" || cmd.Added != nil {
			return fmt.Errorf("%s is not allowed in an upload", cmd.Name)
		}
	}
	if err := p.execute(cmd, args); err != nil {
		return fmt.Errorf("%s failed: %w", cmd.Name, err)
	}
	return nil
}
