// Package runner carries a drill out on a running deployment, which it reaches through its
// sentinels.
//
//	s, err := field.Prepare(ctx, options, screen)   // looks, and changes nothing
//	defer s.Close()
//	if s.Plan().Ready() { report = s.Run(ctx) }
//
// drill.Machine decides. watch.go and facts.go observe the deployment for it, and hands.go carries
// out its orders. session.go is a whole drill, round.go one scenario.
package runner
