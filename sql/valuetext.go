package sql

import "graven/sql/types"

// FormatValue returns the text that the session's client sees for a value that is not NULL.
func (s *Session) FormatValue(t types.Type, v any) string { return types.Format(t, v) }

// ParseValue reads the text that the session's client sends for a value.
func (s *Session) ParseValue(t types.Type, text string) (any, error) { return types.Parse(t, text) }
