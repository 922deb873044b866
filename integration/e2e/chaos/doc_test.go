// Package chaos runs samples of make chaos, so that each mode has a result like any other test.
package chaos
