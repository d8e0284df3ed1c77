package sql

import (
	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
)

// tempDirError is what a client sees for [engine.ErrTempDir].
func tempDirError() error {
	e := sqlstate.New(sqlstate.IOError, "%v", engine.ErrTempDir)
	e.Hint = "set TMPDIR to a writable directory in the environment of the graven process (SQLITE_TMPDIR takes precedence if it is set)"
	return e
}
