package age

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/aging"
	"graven/internal/testkit/vaulttest"
)

func TestOneOpOfAWideTransaction(t *testing.T) {
	const count, file = 300, vaulttest.MainVault + "/blocks/open/log-00000000.blk"
	meter := &aging.Meter{Disk: fsx.NewMem()}
	s := vaulttest.NewScript(t, meter, func(*record.Genesis) {})
	defer s.Close()
	tx := &vault.Tx{}
	for i := range count {
		tx.Put(fmt.Appendf(nil, "key-%03d", i), vault.Bytes(nil), vault.PutOptions{})
	}
	seq := s.Group(tx)[0].Seq
	w := s.Vault.View()
	all, err := w.Ops(seq)
	if err != nil || len(all) != count {
		t.Fatal(len(all), err)
	}
	content := vaulttest.ReadAll(meter, file)
	meter.Take()
	for i, want := range all {
		if got, err := w.Op(seq, uint64(i)); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("op %d is %+v with the error %v, expected %+v", i, got, err, want)
		}
	}
	if read := meter.Take().Read; read > count*2000 {
		t.Errorf("%d single ops have read %d bytes", count, read)
	}
	if _, err := w.Op(seq, count); !errors.Is(err, base.ErrNotFound) {
		t.Errorf("the op after the last gives the error %v", err)
	}

	f, err := fsx.NewDir(meter, fsx.Rules{{Pattern: file, Verbs: fsx.Append}}).Append(file, false)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte("KEY"), int64(bytes.Index(content, []byte("key-007"))))
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	if op, err := w.Op(seq, 7); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("a changed line gives %+v and the error %v", op, err)
	}
}
