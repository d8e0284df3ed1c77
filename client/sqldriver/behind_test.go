package sqldriver_test

import (
	"errors"
	"testing"

	"graven/internal/client"
)

func TestNoWriteToAShorterLog(t *testing.T) {
	t.Parallel()
	s, behind := newScene(t), newScene(t)
	const create = "CREATE TABLE t (id int PRIMARY KEY)"
	db, size := s.openWith(behind.sql), behind.vault.View().Size()
	if err := errors.Join(s.run(s.open(), create), db.Ping()); err != nil {
		t.Fatal(err)
	}
	if err := s.run(db, create); !errors.Is(err, client.ErrLie) || behind.vault.View().Size() != size {
		t.Errorf("the shorter log grew from %d to %d records: %v", size, behind.vault.View().Size(), err)
	}
}
