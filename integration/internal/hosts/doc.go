// Package hosts runs tests on Debian hosts with real systemd and sshd.
//
// A [Fleet] is an operator's workstation and the hosts on its network. A test types the manual's commands
// on the workstation, with the manual's addresses and ports:
//
//	f := hosts.Installed(t) // 10.0.0.1 to 10.0.0.3, and app1
//	app := f.StartApplication("app1")
//	f.Run("ssh root@10.0.0.1 systemctl restart vedette-server")
//	f.AwaitHealthy()
//	app.Verify()
//
// A host is a Docker container of the image that image.sh builds. The workstation is this machine's file
// system in a network namespace of its own, so it has the programs that are installed here. The network has
// no route out, and fleets do not see each other. Everything is removed however the test process ends.
//
// The hosts share this machine's kernel. Its clock is theirs, and its page cache survives [Fleet.PowerOff].
package hosts
