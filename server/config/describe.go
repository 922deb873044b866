package config

// Directive describes one entry of the directive table. Tests use it to check the documentation against
// the table.
type Directive struct {
	Name      string
	Alias     string // legacy name, or ""
	Default   string // as CONFIG GET shows it
	Immutable bool   // CONFIG SET refuses it
	Hidden    bool   // omitted from CONFIG GET pattern matches
	Inert     bool   // stored and reported, but has no effect
	Why       string // reason that the directive has no effect
}

// Directives returns descriptions of all directives, sorted by name.
func Directives() []Directive {
	c := New()
	all := make([]Directive, len(c.table))
	for i := range c.table {
		d := &c.table[i]
		all[i] = Directive{
			Name: d.name, Alias: d.alias, Default: d.v.String(),
			Immutable: d.flags&immutable != 0, Hidden: d.flags&hidden != 0,
			Inert: d.noop != "", Why: string(d.noop),
		}
	}
	return all
}
