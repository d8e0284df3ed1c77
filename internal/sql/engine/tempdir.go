package engine

import (
	"errors"

	sqlite3 "modernc.org/sqlite/lib"
)

// ErrTempDir means that a statement needed a temporary file and none could be
// created. SQLite uses the first writable directory among $SQLITE_TMPDIR, $TMPDIR,
// /var/tmp, /usr/tmp, /tmp and the working directory.
var ErrTempDir = errors.New("could not create a temporary file to sort, group or compare rows")

// isTempFileFailure reports whether an extended SQLite result code means that no
// directory was usable, or that a file could not be opened. The database is in
// memory, so every file that SQLite opens is a temporary one.
func isTempFileFailure(code int) bool {
	return code == sqlite3.SQLITE_IOERR_GETTEMPPATH || code&0xff == sqlite3.SQLITE_CANTOPEN
}
