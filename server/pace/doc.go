// Package pace decides how the server's loop works: whether it rests for a moment before it looks for
// requests, how many threads read and write its sockets, and how much of a turn a walk through all data
// gets. All follow what they see. They read no clock and start nothing.
package pace
