// Package report puts a drill's report on paper: as text for a terminal (text.go), as one HTML
// page that needs nothing else (page.go and page.html, with the drawing in chart.go), as JSON and
// back (file.go), and next to an earlier one (compare.go). It does no I/O but for files that it
// is told to read and write.
package report
