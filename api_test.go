package graven_test

import (
	"crypto/rand"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"graven"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	enginecheck "graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
)

// Package graven declares its own types and converts them to those of the engine. These tests check the conversions.

func memoryHost() graven.Host {
	return graven.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.Reader}
}

func publicVault(t *testing.T) (*graven.Store, *graven.Vault) {
	t.Helper()
	s, err := graven.Create(t.Context(), memoryHost(), graven.CreateOptions{}, graven.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	v, err := s.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	return s, v
}

func putTx(key string, o graven.PutOptions) *graven.Tx {
	tx := &graven.Tx{}
	tx.Put([]byte(key), graven.Bytes([]byte("value")), o)
	return tx
}

func TestErrorsHavePublicTypes(t *testing.T) {
	t.Parallel()
	_, v := publicVault(t)
	if _, err := v.Commit(t.Context(), putTx("key", graven.PutOptions{})); err != nil {
		t.Fatal(err)
	}

	_, err := v.Commit(t.Context(), putTx("key", graven.PutOptions{If: &record.Cond{Kind: record.Absent}}))
	if conflict, is := errors.AsType[*graven.ConflictError](err); !is || conflict.Key != `"key"` || !errors.Is(err, conflict) || !errors.Is(err, graven.ErrConflict) {
		t.Errorf("a failed condition gives %#v", err)
	}

	long := putTx("other", graven.PutOptions{})
	long.Actor = strings.Repeat("a", 300)
	_, err = v.Commit(t.Context(), long)
	if limit, is := err.(*graven.LimitError); !is || limit.Value != 300 || !errors.Is(err, graven.ErrLimit) {
		t.Errorf("a long actor gives %#v", err)
	}

	second := putTx("first", graven.PutOptions{})
	second.Put([]byte("large"), graven.Bytes(make([]byte, 1<<20)), graven.PutOptions{})
	_, err = v.Commit(t.Context(), second)
	op, is := err.(*graven.OpError)
	if !is || op.Op != 1 {
		t.Fatalf("a large value that is not staged gives %#v", err)
	}
	if _, is := op.Err.(*graven.LimitError); !is {
		t.Errorf("the cause is %#v", op.Err)
	}
}

func TestProofsRefuseLongKeysWithThePublicType(t *testing.T) {
	t.Parallel()
	_, v := publicVault(t)
	for name, prove := range map[string]func([]byte) ([]byte, error){"ProveKey": v.View().ProveKey, "ProveHistory": v.View().ProveHistory} {
		_, err := prove(make([]byte, 2000))
		if _, is := err.(*graven.LimitError); !is {
			t.Errorf("%s gives %#v", name, err)
		}
	}
}

func TestPublicValues(t *testing.T) {
	t.Parallel()
	if _, err := graven.Create(t.Context(), graven.Host{Disk: fsx.NewMem()}, graven.CreateOptions{}, graven.Options{}); !errors.Is(err, graven.ErrInvalid) {
		t.Errorf("a host without a clock gives %v", err)
	}

	_, source := publicVault(t)
	target, _ := publicVault(t)
	mirror := target.Mirror("copy", graven.SyncOptions{})
	if _, err := graven.Sync(t.Context(), source, mirror); err != nil {
		t.Fatal(err)
	}
	position, err := mirror.Position(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	position.Size++
	if parsed, err := graven.ParsePosition(position.String()); err != nil || !reflect.DeepEqual(parsed, position) {
		t.Errorf("%#v is read back as %#v, %v", position, parsed, err)
	}
}

// A field that is added on one side only would be lost in a conversion that copies field by field.
func TestPublicTypesHaveTheEnginesFields(t *testing.T) {
	t.Parallel()
	for _, pair := range []struct {
		public, engine any
		engineOnly     string
	}{
		{graven.Options{}, base.Options{}, "Budget SharedCache WALBytes StateBytes StateEvery StatePuts ClosePuts CloseRecords SaveOps SnapshotBytes Scripted Signer"},
		{graven.CreateOptions{}, base.CreateOptions{}, "Genesis"},
		{graven.Host{}, base.Host{}, "Handles Units Share Archive"},
		{graven.Tx{}, vault.Tx{}, "Queued FixedClass"},
		{graven.Receipt{}, vault.Receipt{}, "Commit"},
		{graven.Entry{}, ledger.Entry{}, "Place"},
		{graven.Report{}, enginecheck.Report{}, ""},
	} {
		public, engine := exportedFields(pair.public), exportedFields(pair.engine)
		expected := append(public, strings.Fields(pair.engineOnly)...)
		slices.Sort(expected)
		if slices.Sort(engine); !slices.Equal(engine, expected) {
			t.Errorf("%T has the fields\n%s\nexpected\n%s", pair.engine, engine, expected)
		}
	}
}

func exportedFields(value any) (names []string) {
	for field := range reflect.TypeOf(value).Fields() {
		if field.IsExported() {
			names = append(names, field.Name)
		}
	}
	return names
}
