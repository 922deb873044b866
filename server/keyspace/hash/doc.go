// Package hash implements large Redis hashes, and hashes of any size with field TTLs. Other hashes are
// stored as listpacks of alternating fields and values.
//
// A Hash stores expiry times but never reads the clock; the caller passes in the time. Expired fields
// are not deleted automatically; see [Hash.Reap].
package hash
