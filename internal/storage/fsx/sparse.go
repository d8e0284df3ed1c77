package fsx

// Sparse is implemented by files that know where their holes are. A hole reads as zeros.
type Sparse interface {
	// NextData returns the first offset from off on that may hold something other than
	// zeros. It returns math.MaxInt64 if only a hole follows, and off if it cannot tell.
	NextData(off int64) int64
}

// NextData calls [Sparse.NextData]. Other files may hold data anywhere.
func NextData(f File, off int64) int64 {
	if s, ok := f.(Sparse); ok {
		return s.NextData(off)
	}
	return off
}
