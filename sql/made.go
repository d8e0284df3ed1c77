package sql

import (
	"graven/sql/engine"
	"graven/sql/types"
)

// made is what functions have made of a value that is being computed, and still need.
type made struct {
	bytes   int64
	counted int64 // of them: what the session has of the engine's memory
}

// keep counts a function's result in place of its arguments: before them there were so many bytes. It passes an error on.
func (s *Session) keep(before int64, v any, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	s.made.bytes = before + int64(types.Size(v))
	if s.made.bytes > s.made.counted+engine.CountedBy {
		if !s.db.engine.Memory.Change(s.made.counted, s.made.bytes) {
			return nil, engineError(engine.ErrMemory, "")
		}
		s.made.counted = s.made.bytes
	}
	return v, nil
}

// forget lets go of all that was made since there were so many bytes.
func (s *Session) forget(before int64) {
	if s.made.bytes = before; s.made.counted > before {
		s.db.engine.Memory.Change(s.made.counted, before)
		s.made.counted = before
	}
}
