package delta

import "graven/internal/engine/store"

var SuccessionFrame = successionFrame

var CheckpointFrame = checkpointFrame

func (k frameKind) Append(dst, body []byte) []byte { return k.append(dst, body) }

func (m *Mirror) S() *store.Store { return m.s }

func (m *Mirror) Name() *string { return &m.name }

func (m *Mirror) Opts() *Options { return &m.opts }
