package dblog

// ForeignKey is one through which the deletion of a parent changes rows without a trace. It is never modified.
type ForeignKey struct {
	Columns []string
	Parent  Name
	// InParentKey has the place of each referenced column in the Key of the parent, or -1.
	InParentKey []int
	// Fold gives the same text to all values of Columns that the database may take for equal. It is not ok if it cannot
	// tell which those are.
	Fold func(values [][]byte) (text string, ok bool)
}

// Cascade says which rows of a table a deletion may have changed. Their keys stay as they are.
type Cascade struct {
	Key *ForeignKey
	// Lost has the folded values of the parents that the log has deleted. If it is nil, the parents are those that the
	// Cascade of their own table deletes. Apart from a table that is its own parent, no such tables form a cycle.
	Lost []string
}
