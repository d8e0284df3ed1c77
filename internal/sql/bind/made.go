package bind

import (
	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// Made is what functions have made of a value that is being computed, and still need.
type Made struct {
	Memory  *engine.Room
	bytes   int64
	counted int64 // of them: what the session has of the engine's memory
}

// keep counts a function's result in place of its arguments: before them there were so many bytes. It passes an error on.
func (m *Made) keep(before int64, v any, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	m.bytes = before + int64(types.Size(v))
	if m.bytes > m.counted+engine.CountedBy {
		if !m.Memory.Change(m.counted, m.bytes) {
			return nil, sqlstate.New(sqlstate.OutOfMemory, "%v", engine.ErrMemory)
		}
		m.counted = m.bytes
	}
	return v, nil
}

// forget lets go of all that was made since there were so many bytes.
func (m *Made) forget(before int64) {
	if m.bytes = before; m.counted > before {
		m.Memory.Change(m.counted, before)
		m.counted = before
	}
}
