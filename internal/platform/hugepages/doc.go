// Package hugepages gets memory that is about to be filled in the large pages of the kernel
// (2 MB in place of 4 KB): there are five hundred times fewer faults on the way, and fewer
// misses when it is looked up later. The kernel zeroes such a page whole when it is first
// touched, which takes milliseconds on some machines. So this is for loading a data set, when
// nobody waits for a single command.
//
// Where the kernel has none to give, or is not Linux, nothing happens.
package hugepages
