package cib

import "slices"

// Columns compares the same attributes of many elements quickly: it looks up their positions only when the layout changes.
// It is not safe for concurrent use.
type Columns struct {
	names     []string
	layout    *layout
	positions []int // the position of each name in the cached layout, -1 if it is missing
}

// NewColumns returns a Columns for the attributes with these names.
func NewColumns(names ...string) *Columns {
	return &Columns{names: names, positions: make([]int, len(names))}
}

// Equal reports whether e has these values, one for each name. A missing attribute equals "".
func (c *Columns) Equal(e *Element, values ...string) bool {
	if c.layout != e.layout {
		c.layout = e.layout
		for i, name := range c.names {
			c.positions[i] = slices.Index(e.attrs, name)
		}
	}
	for i, position := range c.positions {
		value := ""
		if position >= 0 {
			value = e.values[position]
		}
		if value != values[i] {
			return false
		}
	}
	return true
}
