package sql

import (
	"bytes"
	"fmt"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/testkit/migrations"
)

// repeat runs a transaction in source, and commits its writes to k. With old, they are as release 0.2.0 wrote them.
// It returns the record in k, or 0 if nothing was written.
func (k *kit) repeat(source *kit, actor, statements string, old bool) uint64 {
	must := func(err error) {
		if err != nil {
			k.t.Fatalf("%s: %v", statements, err)
		}
	}
	before := source.written
	source.must(statements)
	if source.written == before {
		return 0
	}
	w := source.vault.View()
	ops, err := w.Ops(source.written)
	must(err)
	tx := &vault.Tx{Actor: actor}
	tx.In(record.SpaceSQL)
	for _, op := range ops {
		switch op.Kind {
		case record.OpDelete:
			tx.Delete(op.Key, vault.DeleteOptions{})
		case record.OpPut:
			value, err := w.ValueOf(&op)
			must(err)
			text, err := value.Bytes()
			must(err)
			if old {
				text = bytes.ReplaceAll(text, []byte(`,"numberedDefaults":true`), nil)
			}
			tx.Put(op.Key, vault.Bytes(text), vault.PutOptions{})
		}
	}
	receipt, err := k.vault.Commit(k.t.Context(), tx)
	must(err)
	return receipt.Seq
}

// Whichever release wrote a record, the history must rebuild what SELECT showed after it, and each version has a proof.
func TestSeededHistoryOfMixedReleases(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		source, k := newKit(t), newKit(t)
		var lives [2][]tableState
		for n, step := range migrations.Generate(seed, 50, migrations.All) {
			seq := k.repeat(source, step.Actor, step.SQL(), n%3 != 0)
			if seq == 0 {
				continue
			}
			for i, table := range step.Tables {
				lives[i] = append(lives[i], tableState{table, step, seq, source.namedRows(table, "TABLE "+table.Name)})
			}
		}
		for _, life := range lives {
			k.replayHistory(life[:len(life)/2], false)
			k.replayHistory(life, true)
		}
	}
}

func TestOldDefaultKeepsVersionNumbers(t *testing.T) {
	t.Parallel()
	source, k := newKit(t), newKit(t)
	k.repeat(source, "ann", "CREATE TABLE t (id int PRIMARY KEY)", true)
	k.repeat(source, "ann", "INSERT INTO t VALUES (1)", true)
	k.repeat(source, "bob", "ALTER TABLE t ADD a int NOT NULL DEFAULT 5", true)
	k.repeat(source, "cat", "ALTER TABLE t ADD b int DEFAULT 6", false)
	seq := k.repeat(source, "dan", "ALTER TABLE t ADD c int DEFAULT 7", true)
	k.wants("", "TABLE t EXCEPT SELECT id, a, b, c FROM t_history")
	k.repeat(source, "eve", "UPDATE t SET a = 8", false)
	for _, from := range []string{"t_history", "t FOR SYSTEM_TIME ALL"} {
		k.wants("1|ann|\n1|bob|5\n2|cat|56\n2|dan|567\n3|eve|867", "SELECT graven_version, graven_actor, concat(a, b, c) FROM "+from+" ORDER BY graven_seq")
	}
	k.wants("update|7", fmt.Sprint("SELECT operation, c FROM t_history WHERE seq = ", seq))
	k.wants("-|\\N\n+|7", fmt.Sprintf("SELECT change, c FROM t_diff(%d, %d)", seq-1, seq))
}
