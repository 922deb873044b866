// Package admin reaches a deployment through its sentinels, for the tools of an operator.
//
//	d := admin.Open(admin.Access{Sentinels: []string{"10.0.0.1:26379"}})
//	defer d.Close()
//	p := d.Look(ctx)                          // masters, replicas, sentinels, warnings
//	v, err := d.Any(ctx, "SENTINEL", "…")     // of the first sentinel that answers
//	v, err = d.Data(ctx, p.Masters[0].Addr, "INFO")
//
// It works with our sentinels and with Redis's; what only ours say is left empty for the
// others. access.go has the connections, look.go asks, read.go makes a [Picture] of the
// answers, and judge.go says what is wrong and what helps. The last two do no I/O.
package admin
