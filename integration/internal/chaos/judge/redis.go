package judge

import "fmt"

// RedisClients holds what the clients of no-loss mode over Redis have seen, apart from their acknowledged writes.
type RedisClients struct {
	Planned bool     // the round's only fault is a planned failover
	Errors  []string // of the round's requests, including closed connections
	Popped  []int    // the jobs of acknowledged pops since a loss was last accepted; each was pushed at most once
}

// Check returns the violations, at most one for each invariant.
func (c *RedisClients) Check() (violations []Violation) {
	if c.Planned && len(c.Errors) > 0 {
		violations = append(violations, Violation{ClientError, fmt.Sprintf("%d errors in a planned failover, first %s", len(c.Errors), c.Errors[0])})
	}
	var seen Set
	for _, job := range c.Popped {
		if seen.Has(job) {
			return append(violations, Violation{RepeatedJob, fmt.Sprintf("job %d was received twice, so an acknowledged pop was lost", job)})
		}
		seen.Add(job)
	}
	return violations
}
