package console

import (
	"strings"
	"time"
	"unicode/utf8"

	"github.com/vedette-ha/vedette/internal/admin"
)

// Style holds the rendering options.
type Style struct {
	Width int            // columns; 0 means 80
	Color bool           // use ANSI colors
	Zone  *time.Location // time zone; nil means local
}

const defaultWidth = 80

func (s Style) width() int {
	if s.Width <= 0 {
		return defaultWidth
	}
	return max(s.Width, minWidth)
}

// minWidth is the narrowest width, in columns, at which lines are wrapped.
const minWidth = 40

type color string

const (
	plain  color = ""
	bold   color = "1"
	dim    color = "2"
	red    color = "1;31"
	green  color = "32"
	yellow color = "33"
)

func (s Style) paint(c color, text string) string {
	if !s.Color || c == plain || text == "" {
		return text
	}
	return "\x1b[" + string(c) + "m" + text + "\x1b[0m"
}

func healthColor(h admin.Health) color { return [...]color{green, yellow, red, red}[h] }

// formatTime formats t in the style's time zone, omitting the date if it is today.
func (s Style) formatTime(now, t time.Time) string {
	zone := s.Zone
	if zone == nil {
		zone = time.Local
	}
	now, t = now.In(zone), t.In(zone)
	switch {
	case now.Format(time.DateOnly) == t.Format(time.DateOnly):
		return t.Format("15:04:05")
	case now.Year() == t.Year():
		return t.Format("Mon 2 Jan 15:04:05")
	}
	return t.Format("2 Jan 2006 15:04:05")
}

// cell is one table cell.
type cell struct {
	text  string
	color color
}

// rows renders an indented table with aligned columns. The last cell of each row is word-wrapped.
func (s Style) rows(indent string, table [][]cell) (lines []string) {
	var widths []int
	for _, row := range table {
		for i, c := range row[:max(0, len(row)-1)] {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(c.text))
		}
	}
	for _, row := range table {
		lines = append(lines, s.row(indent, row, widths)...)
	}
	return lines
}

const gap = "  "

// minLastColumnWidth is the narrowest last column that is still readable when wrapped.
const minLastColumnWidth = 28

func (s Style) row(indent string, row []cell, widths []int) (lines []string) {
	line, at := indent, len(indent)
	for i, c := range row {
		if i < len(row)-1 {
			pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(c.text))
			line += s.paint(c.color, c.text) + pad + gap
			at += widths[i] + len(gap)
			continue
		}
		space := s.width() - at
		if utf8.RuneCountInString(c.text) > max(space, 0) && space < minLastColumnWidth { // too narrow: continue on a new line
			lines = append(lines, strings.TrimRight(line, " "))
			at = len(indent) + 2*len(gap)
			line, space = strings.Repeat(" ", at), s.width()-at
		}
		for _, part := range wrap(c.text, space) {
			lines = append(lines, strings.TrimRight(line+s.paint(c.color, part), " "))
			line = strings.Repeat(" ", at)
		}
	}
	return lines
}

// wrap word-wraps text. Overlong words are not split, since they may be addresses.
func wrap(text string, width int) (lines []string) {
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > width {
			lines, line = append(lines, line), ""
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return append(lines, line)
}
