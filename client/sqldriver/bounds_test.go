package sqldriver_test

import (
	"strings"
	"testing"
)

func TestBoundLongerThanAnyKey(t *testing.T) {
	db := newScene(t).open()
	do(t, db, `CREATE TABLE t (word text PRIMARY KEY); INSERT INTO t VALUES ('a'), ('b'), ('c')`)
	for rest, want := range map[string]string{
		"t WHERE word < $1": "2", "t WHERE word >= $1": "1", "t_history WHERE word > $1": "1", "graven.keys WHERE key BETWEEN $1 AND $1": "0",
	} {
		got, err := read(db, "SELECT count(*) FROM "+rest, strings.Repeat("b", 1500))
		if err != nil || strings.TrimSpace(got) != want {
			t.Errorf("%s: got %q, expected %s: %.200v", rest, got, want, err)
		}
	}
}
