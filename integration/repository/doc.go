// Package repository holds the tests of the source tree itself: import rules, size limits, and the
// agreement of the documentation with the code. They run in the module's root directory.
package repository
