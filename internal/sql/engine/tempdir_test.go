package engine

import (
	"errors"
	"testing"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

// TestTempFileFailure checks that a failure to create a temporary file is reported
// as ErrTempDir, and that the connection works again once files can be created.
func TestTempFileFailure(t *testing.T) {
	e, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	c, err := e.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	bigSort := func() error {
		s, err := c.Prepare("WITH RECURSIVE n(n) AS (SELECT 40000 UNION ALL SELECT n - 1 FROM n WHERE n > 1) SELECT printf('%0200d', n) FROM n ORDER BY 1")
		if err != nil {
			return err
		}
		defer s.Close()
		rows, err := s.Run(t.Context(), nil)
		if err != nil {
			return err
		}
		_, err = rows.Next()
		return errors.Join(err, rows.Close())
	}

	open := e.disk.before.open
	for _, code := range []int32{sqlite3.SQLITE_IOERR_GETTEMPPATH, sqlite3.SQLITE_CANTOPEN} {
		e.disk.before.open = func(_ *libc.TLS, _, _, file uintptr, _ int32, _ uintptr) int32 {
			inC[sqlite3.Tsqlite3_file](file).FpMethods = 0
			return code
		}
		if err := bigSort(); !errors.Is(err, ErrTempDir) {
			t.Errorf("result code %d: got %v, expected ErrTempDir", code, err)
		}
	}
	e.disk.before.open = open
	if err := bigSort(); err != nil {
		t.Error(err)
	}
}
