package frontend

// Names by which a data server recognizes sentinel connections.
const (
	// HelloChannel is the Pub/Sub channel on which sentinels announce themselves.
	HelloChannel = "__sentinel__:hello"
	// SentinelName is the prefix of the client name on every sentinel connection.
	SentinelName = "sentinel-"
)
