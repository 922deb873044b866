package restore

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/loader"
)

// Replayer applies the parts of a file that are not keys, as it would for the server's own files.
type Replayer interface {
	loader.Player
	// Find looks up a command by its original name and checks its arity.
	Find(args [][]byte) (*command.Command, error)
	// Execute runs a command without propagating it.
	Execute(cmd *command.Command, args [][]byte) error
	// Limits returns the protocol limits for the commands stored in a file.
	Limits() *resp.Limits
	// LibrarySources returns a copy of the source of each loaded function library.
	LibrarySources() [][]byte
	// HasModule reports whether the module that a MODULE RESTORE command defines is loaded.
	HasModule(args [][]byte) bool
	// Define replaces the search indexes and modules with those that commands define. With keepModules,
	// other modules stay.
	Define(commands [][]byte, keepModules bool)
}

// Player is the loader.Player of a restore. Unlike the server's own files, an upload is a client's
// input: it may change only the dataset, may add only code that the client could load itself, and fails
// if one of its commands does.
//
// The table of proxy sessions is left alone. It describes this server's clients, and keeping it prevents
// a proxy from resending a write that was executed before the restore.
type Player struct {
	Replayer
	may Permissions
	// keepModules keeps the modules that the file lacks. The configuration may have loaded them.
	keepModules bool
	err         error // the failure of Indexes, which cannot return it
}

// Permissions lists the kinds of code that a restore may add.
type Permissions struct{ Functions, Modules bool }

// NewPlayer returns a Player that passes on to r what may permits.
func NewPlayer(r Replayer, may Permissions) *Player { return &Player{Replayer: r, may: may} }

var (
	errRestoreFunctions = errors.New("the upload defines a function library, and this client may not run FUNCTION LOAD")
	errRestoreModules   = errors.New("the upload defines a module that this server does not have, and this client " +
		"may not run MODULE RESTORE (see enable-module-command)")
)

// Libraries loads the file's function libraries.
func (p *Player) Libraries(sources [][]byte) error {
	present := p.LibrarySources()
	for _, source := range sources {
		if !p.may.Functions && !slices.ContainsFunc(present, func(code []byte) bool { return bytes.Equal(code, source) }) {
			return errRestoreFunctions
		}
	}
	return p.Replayer.Libraries(sources)
}

// Indexes defines the file's modules and search indexes. It ignores proxy sessions and slot migration
// state, which are stored as PING commands.
func (p *Player) Indexes(commands [][]byte) {
	var wanted [][]byte
	for _, encoded := range commands {
		args, _, err := new(resp.Parser).Next(encoded, p.Limits())
		switch {
		case err != nil || len(args) == 0:
			p.err = errors.New("an index definition cannot be parsed")
			return
		case resp.Is(args[0], "PING"):
			continue
		case resp.Is(args[0], "MODULE") && !p.may.Modules && !p.HasModule(args):
			p.err = errRestoreModules
			return
		}
		wanted = append(wanted, encoded)
	}
	p.Define(wanted, p.keepModules)
}

// Run executes a command of the upload, skips it if it is not part of a dataset, or refuses it.
func (p *Player) Run(args [][]byte) error {
	if p.err != nil {
		return p.err
	}
	cmd, err := p.Find(args)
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
		if !p.may.Functions {
			return errRestoreFunctions
		}
	case "MODULE RESTORE":
		if !p.may.Modules && !p.HasModule(args) {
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
	if err := p.Execute(cmd, args); err != nil {
		return fmt.Errorf("%s failed: %w", cmd.Name, err)
	}
	return nil
}
