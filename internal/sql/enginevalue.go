package sql

import (
	"database/sql/driver"

	"graven/internal/sql/bind"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// engineValue is a member of a row as the engine has it.
func engineValue(t types.Type, m tables.Member) (driver.Value, error) {
	if !m.There {
		return nil, nil
	}
	if !t.Array && (t.IsText() || t.Kind == types.Numeric || t.Kind == types.JSONB || t.Kind == types.JSON) {
		return m.Text, nil
	}
	v, err := types.Parse(t, m.Text)
	if err != nil {
		return nil, err
	}
	return bind.ToEngine(t, v), nil
}
