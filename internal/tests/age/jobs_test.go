package age

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/export"
	"graven/internal/sql"
	"graven/internal/testkit/aging"
)

// A job has the same answer at every age. [aging.Store.Office] describes the data.
type job struct {
	name     string
	writes   bool
	prepare  func(*visit) error // in an earlier run of the process
	run      func(*visit) error // nil to measure startup
	mustGrow string             // the reason, for a job that shows that the counts notice growth
}

var exhibits = retention.Scope{Kind: retention.OfPrefix, Value: "case/"}

var jobs = []job{
	{name: "check", mustGrow: "it verifies everything", run: func(v *visit) error {
		return errorOf(check.Live(v.ctx, v.vault, check.Options{}, func(base.Finding) {}))
	}},
	{name: "startup for reading"},
	{name: "startup for writing", writes: true},
	{name: "get", run: func(v *visit) error { return get(v.vault.View(), "case/1") }},
	{name: "get an encrypted value", run: func(v *visit) error { return get(v.vault.View(), "docs/dee/1") }},
	{name: "get at a time", run: func(v *visit) error {
		past, err := v.vault.View().AtTime(v.End)
		if err != nil {
			return err
		}
		return get(past, "config/hot")
	}},
	{name: "list", run: func(v *visit) error { return take(10, v.vault.View().List(ledger.Query{Prefix: []byte("case/")})) }},
	{name: "history", run: func(v *visit) error { return take(10, v.vault.View().History([]byte("config/hot"))) }},
	{name: "find", run: func(v *visit) error {
		return take(1, v.vault.View().Find(v.ctx, record.IDOf([]byte("exhibit 1\n")), 0))
	}},
	{name: "prove a key", run: func(v *visit) error { return errorOf(prove.Key(v.vault.View(), []byte("case/1"))) }},
	{name: "prove a record", run: func(v *visit) error { return errorOf(prove.Record(v.vault.View(), v.Record)) }},
	{name: "select a row", run: func(v *visit) error { return v.selectRows(1, "SELECT * FROM orders WHERE id = -2") }},
	{name: "export a package", run: func(v *visit) error {
		sink := export.NewTar(io.Discard, "")
		return errorOf(export.Write(v.ctx, v.vault, pack.Selection{Prefix: []byte("case/")}, sink, export.Options{Unsigned: true}))
	}},
	{name: "put", writes: true, run: func(v *visit) error { return v.put("docs/dee/1", "new") }},
	{name: "resume a watch", writes: true, prepare: served((*visit).missChanges), run: served((*visit).resumeWatch)},
	{name: "watch a stream", writes: true, run: served((*visit).watchStream)},
	{name: "list holds", run: func(v *visit) error { return errorOf(retentionadmin.New(v.vault).Holds(v.ctx, 0)) }},
	{name: "place a hold", writes: true, run: func(v *visit) error {
		return errorOf(retentionadmin.New(v.vault).PlaceHold(v.ctx, "new", exhibits, aging.By))
	}},
	{name: "erase a subject", writes: true, run: func(v *visit) error { return v.erase("cy") }},
	{name: "find an actor's records", run: func(v *visit) error {
		w := v.vault.View()
		return take(10, w.Candidates(v.ctx, ledger.RecordQuery{Last: w.Seq(), Actors: []string{"rare"}}))
	}},
	{name: "find the records of a prefix", run: func(v *visit) error {
		w := v.vault.View()
		return take(10, w.Candidates(v.ctx, ledger.RecordQuery{Last: w.Seq(), Prefixes: [][]byte{[]byte("case/")}}))
	}},
	{name: "dispose after a new hold", writes: true, prepare: (*visit).keepABlock, run: (*visit).dispose},
	{name: "coverage of a prefix", run: func(v *visit) error { return errorOf(retentionadmin.New(v.vault).Coverage(v.ctx, "case/")) }},
	{name: "expiry", run: func(v *visit) error { return errorOf(retentionadmin.New(v.vault).Expiry(v.ctx, "", 30*aging.Day)) }},
	{name: "create a class", writes: true, run: func(v *visit) error {
		class := retention.Class{Name: "new", Mode: retention.Governance, Encrypt: true, Keep: retention.Period{Seconds: 60}}
		return errorOf(retentionadmin.New(v.vault).SetClass(v.ctx, class, aging.By))
	}},
	{name: "shred what has expired", writes: true, run: func(v *visit) error {
		return errorOf(retentionadmin.New(v.vault).Shred(v.ctx, retention.ShredRequest{Expired: true, Change: aging.By}))
	}},
	{name: "back up after a put", writes: true, prepare: (*visit).backUp, run: func(v *visit) error {
		return errors.Join(v.put("docs/dee/1", "new"), v.backUp())
	}},
}

// keepABlock leaves a block that has an erased value among all others of its class.
func (v *visit) keepABlock() error {
	return errors.Join(v.erase("cy"), v.dispose(), errorOf(retentionadmin.New(v.vault).PlaceHold(v.ctx, "new", exhibits, aging.By)))
}

func (v *visit) dispose() error {
	report, err := disposal.RetentionOf(v.vault).Dispose(v.ctx, retention.DisposeRequest{Change: aging.By})
	if err == nil && len(report.Kept) != 1 {
		return fmt.Errorf("the disposal keeps %d blocks, expected 1", len(report.Kept))
	}
	return err
}

func (v *visit) backUp() error {
	return errorOf(backup.Run(v.ctx, v.store, "main", v.backup, backup.Options{}))
}

func errorOf[T any](_ T, err error) error { return err }

// take requires that there are at least n items, and asks for no more.
func take[T any](n int, items iter.Seq2[T, error]) error {
	for _, err := range items {
		if n--; err != nil || n == 0 {
			return err
		}
	}
	return fmt.Errorf("%d items are missing", n)
}

func get(w *ledger.View, key string) error {
	e, err := w.Get([]byte(key))
	if err != nil {
		return err
	}
	value, err := w.Value(e)
	if err != nil {
		return err
	}
	return errorOf(value.Bytes())
}

func (v *visit) put(key, value string) error {
	tx := &vault.Tx{Actor: "clerk"}
	tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{})
	return errorOf(v.vault.Commit(v.ctx, tx))
}

func (v *visit) selectRows(expected int, query string) error {
	db, err := sql.Open(sql.Vault{Vault: v.vault}, sql.Options{Rand: rand.Reader, Now: time.Now})
	if err != nil {
		return err
	}
	session, err := db.Session("clerk")
	if err != nil {
		return err
	}
	defer session.Close()
	statements, err := sql.Parse(query)
	if err != nil {
		return err
	}
	prepared, err := session.Prepare(statements[0], nil)
	if err != nil {
		return err
	}
	defer prepared.Close()
	rows := 0
	if _, err = prepared.Run(v.ctx, nil, func([]any) error { rows++; return nil }); err == nil && rows != expected {
		return fmt.Errorf("%s gives %d rows, expected %d", query, rows, expected)
	}
	return err
}

func (v *visit) erase(subject string) error {
	return errorOf(sql.Shred(v.ctx, v.vault, retention.ShredRequest{DataSubject: subject, Change: aging.By}))
}
