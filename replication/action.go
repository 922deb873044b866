package replication

// Action is a side effect requested by a Node. The event loop must execute actions in order.
type Action interface{ action() }

type (
	// Connect runs Attempt on a new goroutine and passes the outcome to Node.Attempted on the event
	// loop.
	Connect struct{ Attempt *Attempt }

	// Cancel cancels the context of a running Attempt. The outcome must still be passed to
	// Node.Attempted, which discards it.
	Cancel struct{ Attempt *Attempt }

	// OpenMaster turns the connection into the session that receives the master's replication stream.
	// The session executes commands without replying; SendAck actions write to it.
	OpenMaster struct{ Link *MasterConn }

	// Load flushes the dataset, loads Full's RDB file and then calls Node.Loaded. Full.Conn.KeepAlive
	// should run on another goroutine during the load.
	Load struct{ Full *FullSync }

	// SelectDB sets the database in which the master's stream continues.
	SelectDB struct{ DB int }

	// CloseMaster closes the master's session without calling Node.MasterLost. A partially queued
	// transaction is discarded.
	CloseMaster struct{}

	// SendAck writes Bytes to the master's session.
	SendAck struct{ Bytes []byte }

	// CloseReplica closes a replica's session immediately. The replica is already unregistered, so
	// Node.Disconnected is not called for it.
	CloseReplica struct{ Replica *Replica }

	// PauseWrites blocks all commands that may write and suspends expiration and eviction, until
	// ResumeWrites.
	PauseWrites  struct{}
	ResumeWrites struct{}

	// RoleChanged signals that this server became a master or a replica.
	RoleChanged struct{ Master bool }

	// TermChanged signals that no-loss mode (synchronous replication) was enabled or disabled, or that
	// this server entered a new term, which begins each time the sentinels appoint a master.
	TermChanged struct{}

	// GateChanged signals that the startup gate, which blocks writes on a restarted master, closed or
	// opened. See Node.Gated.
	GateChanged struct{}

	// Deposed closes the client sessions whose replies are waiting for replica ACKs. Another master may
	// have replaced this server and may lack those writes, so the replies must never be sent.
	Deposed struct{}
)

func (Connect) action()      {}
func (Cancel) action()       {}
func (OpenMaster) action()   {}
func (SelectDB) action()     {}
func (Load) action()         {}
func (CloseMaster) action()  {}
func (SendAck) action()      {}
func (CloseReplica) action() {}
func (PauseWrites) action()  {}
func (ResumeWrites) action() {}
func (RoleChanged) action()  {}
func (TermChanged) action()  {}
func (GateChanged) action()  {}
func (Deposed) action()      {}
