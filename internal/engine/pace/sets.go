package pace

// Sets says when the state is written as a set of pages. Until then the log is the only record of
// its changes, and a restart repeats them.
//
// Random puts into a large state change one page each, so a set costs about as much as its puts
// did. If sets are rarer, more puts share a page. A bulk load therefore gets higher limits. They
// end with the load, so that a vault at rest starts as fast as any other.
type Sets struct {
	Bytes int64 // of memory for changes
	Puts  int
}

// Loading returns the limits during a bulk load. The memory grows by only a half, because the
// garbage collector multiplies it by about three.
func (s Sets) Loading() Sets { return Sets{s.Bytes * 3 / 2, s.Puts * 4} }

// LoadingWithin returns the limits during a bulk load that may take so many bytes. The puts stay bounded whatever the
// memory, because a restart after a crash repeats them.
func (s Sets) LoadingWithin(bytes int64) Sets { return Sets{max(bytes, s.Bytes), s.Puts * 16} }

// InterimDue reports whether a load should write a set that only shortens a restart, so many puts after the last one.
// Such a set writes all bytes of changes again, so it waits until enough puts share that cost.
func (s Sets) InterimDue(bytes int64, puts int) bool {
	const bytesPerPut = 1280
	return puts >= s.Puts && int64(puts)*bytesPerPut >= bytes
}

// Due reports whether a set should be written, for changes of so many bytes and puts.
func (s Sets) Due(bytes int64, puts int) bool { return bytes >= s.Bytes || puts >= s.Puts }
