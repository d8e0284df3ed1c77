package server

import (
	"slices"
	"testing"
	"time"
)

// Routes are the plain ones, for tests that must not forget any.
func (s *Server) Routes() (patterns []string) {
	for _, route := range slices.Concat(s.adminRoutes(), s.dataRoutes(), s.eventRoutes()) {
		if !route.Open {
			patterns = append(patterns, route.Pattern)
		}
	}
	slices.Sort(patterns)
	return patterns
}

// SetLookAgain says how long TLS files are taken as they were, for a test.
func SetLookAgain(t *testing.T, d time.Duration) {
	was := lookAgain
	lookAgain = d
	t.Cleanup(func() { lookAgain = was })
}

// SetUploadIdle says how long uploads wait, before the first.
func (s *Server) SetUploadIdle(d time.Duration) { s.uploads.Idle = d }

// Uploads is how many there are.
func (s *Server) Uploads() int { return s.uploads.Len() }

// SetPause says how long clients may pause, before the first request.
func (s *Server) SetPause(d time.Duration) { s.pause = d }

// SetDownloadWait says how long a request waits for memory, before the first request.
func (s *Server) SetDownloadWait(d time.Duration) { s.downloadWait = d }

// Held is how many bytes requests and responses take, and Open how many streams there are.
func (s *Server) Held() int64 { return s.held.Load() + s.downloads.Used() }

func (s *Server) Open() int64 { return s.open.Load() }

// TakeTurns takes all turns of reads that may take seconds, and returns what gives them back.
func (s *Server) TakeTurns() (done func()) {
	for range cap(s.turns) {
		s.turns <- struct{}{}
	}
	return func() {
		for range cap(s.turns) {
			<-s.turns
		}
	}
}

// SetClock replaces the server's clock. Call it before the first request.
func (s *Server) SetClock(now func() time.Time) { s.now = now }
