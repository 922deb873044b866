// Package human formats durations, sizes, times and lists for people to read.
package human

import (
	"fmt"
	"strings"
	"time"
)

// Duration formats d for display, such as "17 s" or "2 h 5 min".
func Duration(d time.Duration) string {
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", max(0, d.Milliseconds()))
	case d < time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h %d min", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}

// Size formats a byte count for display, such as "1.5 MB".
func Size(n int64) string {
	const unit = 1024
	if n < unit {
		return fmt.Sprintf("%d B", max(n, 0))
	}
	f, names := float64(n)/unit, []string{"KB", "MB", "GB", "TB"}
	for f >= unit && len(names) > 1 {
		f, names = f/unit, names[1:]
	}
	if f < 10 {
		return fmt.Sprintf("%.1f %s", f, names[0])
	}
	return fmt.Sprintf("%.0f %s", f, names[0])
}

// Time formats t as RFC 3339 in UTC. The console and dashboard convert such timestamps to local
// time.
func Time(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// List joins names as "a, b and c".
func List(names []string) string {
	switch n := len(names); n {
	case 0:
		return ""
	case 1:
		return names[0]
	default:
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
}

// Few is like [List], but counts the names after the first limit, as in "a, b and 7 more".
func Few(names []string, limit int) string {
	if more := len(names) - limit; more > 1 {
		names = append(names[:limit:limit], fmt.Sprint(more, " more"))
	}
	return List(names)
}

// UpperFirst capitalizes text, which must start with an ASCII character.
func UpperFirst(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// LowerFirst is the inverse of [UpperFirst].
func LowerFirst(text string) string { return strings.ToLower(text[:1]) + text[1:] }
