// Package hugepages requests transparent huge pages (2 MB instead of 4 KB) for memory that is about to
// be filled. This causes about 500 times fewer page faults, and fewer TLB misses later. The kernel
// zeroes a whole huge page on first access, which takes milliseconds on some hosts, so use this only
// while loading a dataset, when command latency does not matter.
//
// It has no effect if huge pages are unavailable or the OS is not Linux.
package hugepages
