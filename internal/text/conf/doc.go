// Package conf reads and rewrites configuration files in the syntax of redis.conf and sentinel.conf.
//
// Each line is a directive: a name and arguments, separated by white space and quoted as in Redis
// ("…" with \n \r \t \b \a \xHH, '…' with \'). Lines that start with # are comments. Files may be
// UTF-8 or UTF-16; Unicode lookalikes of spaces and quotes are reported as errors. [Parse] and [Load]
// return the directives in order, with their positions, and follow `include`. [SplitArgs] and [Quote]
// decode and encode arguments; [ParseBool], [ParseMemory] and [ParseMemoryPercent] parse values.
//
// [File] implements CONFIG REWRITE: it preserves the operator's lines, comments and order, replaces
// values in place, and appends new directives after Redis's marker line. [WriteAtomic] saves the
// result.
//
// The package handles only syntax. Callers define and validate the directives.
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/management/config/
package conf
