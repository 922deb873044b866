// Package pace holds the event loop's adaptive policies: the group commit delay, whether to sleep
// briefly before polling, how many I/O threads to use, and the time slice for keyspace scans. The
// policies work only on measurements passed in; they read no clock and start no goroutines.
package pace
