package data

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	sentence "graven/internal/format/describe"
	"graven/internal/format/record"
	"graven/internal/sql/changes"
)

// maxDescribedOps is how many bytes of op lines are read only to describe a record.
const maxDescribedOps = 4 << 20

// describer reads what the descriptions of records need. A failed read makes a sentence plainer, but hides no record.
type describer struct {
	a *cli.App
	// denied has the families of system keys that the caller may not read. A server may record each refusal.
	denied []string
	// tables were in force in the records from first to last.
	tables      []sentence.Table
	first, last uint64
}

func (d *describer) describe(r *logRecord, rec *record.Record) sentence.Description {
	if tx, ok := rec.Body.(*record.Tx); ok && tx.Wide != nil && tx.Wide.Size <= maxDescribedOps {
		_, err := r.readOps()
		d.succeeded(err)
	}
	return sentence.Record(rec, r.ops, sentence.Source{
		ReadLedger: strings.HasSuffix(d.a.Conf.Vault, ".reads"),
		Value:      func(seq uint64, key string) []byte { return d.value(r, seq, key) },
		Tables: func(seq uint64) ([]sentence.Table, bool) {
			err := d.loadTables(r.view.Tables(), seq)
			return d.tables, d.succeeded(err)
		},
	})
}

// succeeded reports whether err is nil, and warns of a failure that neither rights nor an erasure explain.
func (d *describer) succeeded(err error) bool {
	if err != nil && !unreadable(err) && !errors.Is(err, base.ErrDenied) {
		d.a.Warn("cannot read the details of a record: " + err.Error())
	}
	return err == nil
}

func (d *describer) value(r *logRecord, seq uint64, key string) []byte {
	family, _, _ := strings.Cut(key, "/")
	if slices.Contains(d.denied, family) {
		return nil
	}
	value, err := r.systemValue(seq, key)
	if errors.Is(err, base.ErrDenied) {
		d.denied = append(d.denied, family)
	}
	if !d.succeeded(err) {
		return nil
	}
	return value
}

// systemValue returns the small value that this record or an earlier one put to a system key, or nil.
func (r *logRecord) systemValue(seq uint64, key string) (value []byte, err error) {
	ops := r.ops
	if seq != r.Seq || ops == nil {
		if ops, err = r.view.Ops(seq); err != nil {
			return nil, err
		}
	}
	i := slices.IndexFunc(ops, func(op record.Op) bool {
		return op.Kind == record.OpPut && op.Space == record.SpaceSystem && string(op.Key) == key
	})
	if i < 0 || ops[i].Size > sentence.MaxValue {
		return nil, nil
	}
	v, err := r.view.ValueOf(seq, i, &ops[i])
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	_, err = v.WriteTo(&text)
	return text.Bytes(), err
}

// loadTables sets d.tables to the tables right after a record, or to none if it fails.
func (d *describer) loadTables(source changes.Source, seq uint64) error {
	if d.first <= seq && seq <= d.last {
		return nil
	}
	catalog, err := source.Get(seq, []byte("/catalog")) // every change of a definition writes it
	if errors.Is(err, base.ErrNotFound) {
		d.tables, d.first, d.last = nil, 0, seq
		return nil
	}
	if err == nil && catalog.Seq != d.first {
		d.tables, err = readTables(source, seq)
	}
	if err != nil {
		d.tables, d.first, d.last = nil, 0, 0
		return err
	}
	d.first, d.last = catalog.Seq, seq
	return nil
}

// readTables leaves out definitions that cannot be decoded.
func readTables(source changes.Source, seq uint64) (tables []sentence.Table, err error) {
	for e, err := range source.List(seq, []byte("/table ")) {
		var text []byte
		if err == nil && e.Size <= changes.MaxDocument {
			text, err = source.Bytes(e)
		}
		if err != nil {
			return nil, err
		}
		var table sentence.Table
		if json.Unmarshal(text, &table) == nil {
			tables = append(tables, table)
		}
	}
	return tables, nil
}

// addRow shows a record to a person. The summary follows the sentence if it names a row, or the key that was asked for.
func (p *logPrinter) addRow(r *logRecord, summary string) error {
	text, why := summary, r.reason(p.out.App)
	if rec, err := r.parse(); err == nil {
		d := p.describer.describe(r, rec)
		text = cli.Sentence(d.String())
		namesRow := !d.Load && len(r.changes) > 0 && r.changes[0].Object == changes.Row
		picksKey := len(p.filter.prefix) > 0 && len(r.ops)-countReasons(r.ops) > 1
		if namesRow || picksKey {
			text += " (" + cli.Sentence(sentence.Quote(summary)) + ")"
		}
		why.Text = strings.Join(slices.DeleteFunc(append(d.Reasons, why.Text), func(s string) bool { return s == "" }), "; ")
	}
	text += why.labelled("; ")
	if err := p.out.Table.Add(r.Seq, r.Time, text); err != nil || !p.live {
		return err
	}
	return p.out.Table.Flush()
}
