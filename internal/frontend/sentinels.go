package frontend

// By these a data server knows sentinels among its clients.
const (
	// HelloChannel is where sentinels tell data servers and each other about themselves.
	HelloChannel = "__sentinel__:hello"
	// SentinelName begins the name of each connection of a sentinel.
	SentinelName = "sentinel-"
)
