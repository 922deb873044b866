// Package install implements `vedette install`, which puts a bundle on a host and starts its services.
//
// It checks everything before it changes anything, and can be run again at any point. It writes a
// configuration file only if there is none, and never touches data.
package install
