// Package harness starts the processes and deployments of the end-to-end tests in integration/e2e.
//
// A test goes into the package of its subject, starts what it needs, and polls for the outcome:
//
//	func TestMasterIsReplaced(t *testing.T) {
//		harness.Parallel(t)
//		s := harness.StartSet(t)
//		old := s.Servers[0]
//		s.WriteKeys(old, "before")
//		old.Kill()
//		s.CheckKeys(s.AwaitMaster(old), "before")
//	}
//
// Every process gets free ports and a temporary directory, and is killed when its test ends. A failed
// test logs the output of its processes. A crash of the binary under test fails the test, unless
// [Process.MayCrash] is set.
//
// # What to start
//
// [StartSet] starts the reference deployment, as package reference renders it. A test that needs anything
// else passes a [Variation], so that it states what it tests:
//
//	harness.StartSet(t, harness.Without(reference.TLS|reference.Users))
//	harness.StartSet(t, harness.Plain, harness.Sentinels(harness.Need(t, "redis-server"), 3))
//	harness.StartSet(t, harness.Plain, harness.With(reference.NoLoss), harness.On(harness.NewNetwork(t, 3)))
//
// [StartServers] and [Monitor] start only the data servers or only the sentinels, and [Set.AddProxy] adds
// a local proxy. [StartVedette] and [StartRedis] start one server, and [StartCluster] a Redis Cluster.
//
// If the subject is a user's own configuration, run that: [Launch] starts any command line, [CodeOf]
// returns the examples of the manual, and package hosts runs them on hosts with systemd.
//
// # Host size
//
// Two tests in five imitate a large host, where servers run I/O threads, and proxies and the sentinels' proxy
// ports run two event loops. [HostSize] chooses, and a failed test logs the flags that repeat the choice.
// Requests on different connections may then run in any order. A test that needs an order waits for the
// first request's effect, or uses [StartInOrder]. A test's own io-threads or --threads takes precedence, and
// [Launch] changes nothing.
//
// # Talking to a process
//
// [Dial] returns a [Client], which keeps the exact bytes of each reply and fails the test on an I/O error.
// [Query] sends one command on a new connection and returns errors, for use in [Eventually]. Both use TLS,
// log in as the administrator and enter the network namespace where the process requires it.
//
// # Sharing the host
//
// Begin a test with [Parallel] or [Alone]. The host may be busy, so poll instead of sleeping, and call
// [Set.AwaitSettled] before a step that needs a healthy deployment. [Need] skips
// a test whose program is not installed; add its package to .ci/install. A test that takes over a minute
// calls tier.Need. A new package calls [Main] from its TestMain.
package harness
