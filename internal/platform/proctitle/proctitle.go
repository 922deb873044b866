// Package proctitle sets the process title shown by ps.
//
// It overwrites the original argv memory and, if the title is longer, the environment that follows it.
// [Take] must therefore run before any code retains a string from os.Args.
package proctitle

// titleMax bounds a title, in bytes.
const titleMax = 255

// Area is the memory that holds the process title. Set is a no-op on a nil Area.
type Area struct{ mem []byte }

// Set changes the title, truncating it if necessary.
func (a *Area) Set(title string) {
	if a == nil {
		return
	}
	n := copy(a.mem[:len(a.mem)-1], title[:min(len(title), titleMax)])
	clear(a.mem[n:])
}
