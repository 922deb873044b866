package info

// Prefixes of master_link_error that tools recognize.
const (
	SnapshotUnreadable = "the master's snapshot cannot be loaded"
	StreamUnusable     = "the master's stream cannot be applied"
)
