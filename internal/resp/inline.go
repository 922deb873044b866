package resp

import (
	"bytes"

	"github.com/vedette-ha/vedette/internal/text/quoted"
)

// nextInline parses an inline command, as typed in a telnet session. Arguments are separated by white
// space and may be quoted; the line ends at "\n" or "\r\n".
func (p *Parser) nextInline(buf []byte, lim *Limits) (args [][]byte, n int, err error) {
	end, found := lineBreak(buf, p.scanned, '\n')
	size := end
	if !found {
		size = len(buf)
	}
	if size > lim.InlineMax {
		return nil, 0, p.fail("too big inline request")
	}
	if !found {
		p.scanned = end
		return nil, 0, nil
	}
	p.scanned = 0
	line := bytes.TrimSuffix(buf[:end], []byte("\r"))
	if !p.splitLine(line) {
		return nil, 0, p.fail("unbalanced quotes in request")
	}
	args = p.args
	if len(args) > KeptArgs {
		p.args = nil
	}
	return args, end + 1, nil
}

// splitLine sets p.args to the words of line. It returns false if quotes are
// unbalanced, or a closing quote is not followed by white space.
func (p *Parser) splitLine(line []byte) bool {
	p.args = p.args[:0]
	if p.inline = p.inline[:0]; cap(p.inline) > keepInline {
		p.inline = nil
	}
	for i := 0; ; {
		for i < len(line) && quoted.IsSpace(line[i]) {
			i++
		}
		if i == len(line) {
			return true
		}
		end := i + wordLen(line[i:])
		if end == len(line) || quoted.EndsWord(line[end]) {
			p.args = append(p.args, line[i:end:end])
			i = end
			continue
		}
		from := len(p.inline)
		if p.inline, end = quoted.Append(p.inline, line, i); end < 0 {
			return false
		}
		p.args = append(p.args, p.inline[from:len(p.inline):len(p.inline)])
		i = end
	}
}

// wordLen returns the length of the unquoted word that w begins with.
func wordLen(w []byte) int {
	for i, c := range w {
		if quoted.EndsWord(c) || c == '"' || c == '\'' {
			return i
		}
	}
	return len(w)
}
