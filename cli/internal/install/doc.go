// Package install implements `vedette install`, which puts a bundle on a host and starts its services:
// a data server and a sentinel (install.go), or the local proxy of an application host (proxy.go).
//
// It checks everything before it changes anything, and can be run again at any point. It writes a
// configuration file only if there is none, and never touches data.
//
// `vedette uninstall` finds what was installed (inventory.go), and plans and runs its removal (uninstall.go).
package install
