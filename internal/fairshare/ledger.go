package fairshare

const (
	// maxAccounts bounds the named clients in a [Ledger], and separately the others.
	maxAccounts = 1024
	// decayDivisor gives a half-life of 177 calls of [Ledger.Decay].
	decayDivisor = 256
)

// Ledger adds up the bytes that each client has recently added, less those that it has freed. The zero value is empty.
// It is not safe for concurrent use.
type Ledger struct{ accounts map[Client]*account }

type account struct {
	bytes int64
	// command wins a majority vote, weighted by the bytes added. lead is its margin.
	command string
	lead    int64
}

// Add records that a command of client has added bytes, or freed them if negative. If there are too many clients, a
// new one is recorded without its name, or not at all.
func (l *Ledger) Add(client Client, command string, bytes int64) {
	a := l.accounts[client]
	if a == nil && len(l.accounts) >= maxAccounts {
		client.Name = ""
		a = l.accounts[client]
	}
	if a == nil {
		if len(l.accounts) >= 2*maxAccounts {
			return
		}
		if l.accounts == nil {
			l.accounts = map[Client]*account{}
		}
		a = &account{}
		l.accounts[client] = a
	}
	a.bytes += bytes
	switch {
	case bytes <= 0:
	case command == a.command:
		a.lead += bytes
	case bytes > a.lead:
		a.command, a.lead = command, bytes-a.lead
	default:
		a.lead -= bytes
	}
}

// Decay makes the past count less, and forgets the clients with nothing left.
func (l *Ledger) Decay() {
	for client, a := range l.accounts {
		a.bytes -= a.bytes / decayDivisor
		a.lead -= a.lead / decayDivisor
		if a.bytes/decayDivisor == 0 {
			delete(l.accounts, client)
		}
	}
}

// Top returns the first client in the order of [Rank], with its main command as Conn. Amount is 0 if there is none.
func (l *Ledger) Top() (top Usage[string]) {
	var all []Usage[string]
	for client, a := range l.accounts {
		if a.bytes > 0 {
			all = append(all, Usage[string]{Conn: a.command, Client: client, Amount: a.bytes})
		}
	}
	if len(all) == 0 {
		return top
	}
	Rank(all)
	return all[0]
}
