package web

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"graven/internal/envelope/wire"
	"graven/internal/format/record"
)

// opsReader reads the body of POST /commits token by token. Decoding it into a struct would take null for
// an absent field. The decoder refuses broken Unicode, and two fields with one name.
type opsReader struct{ *jsontext.Decoder }

// fields maps the names that an object may have to the functions that read their values.
type fields map[string]func() error

func parseOps(body []byte) (ops []wire.Op, err error) {
	d := opsReader{jsontext.NewDecoder(bytes.NewBuffer(body))}
	if _, err := d.object(fields{"ops": func() error { ops, err = d.ops(); return err }}); err != nil {
		return nil, invalid("the body: %v", err)
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return nil, invalid("the body continues after its JSON object")
	}
	return ops, nil
}

func (d opsReader) ops() (ops []wire.Op, err error) {
	if err := d.expect(jsontext.BeginArray); err != nil {
		return nil, err
	}
	for d.PeekKind() != ']' {
		if len(ops) == record.MaxOps {
			return nil, fmt.Errorf("a transaction has at most %d ops", record.MaxOps)
		}
		var op wire.Op
		names, err := d.object(fields{"put": func() error { return d.put(&op) }, "delete": func() error { return d.delete(&op) }})
		if err == nil && len(names) != 1 {
			err = errors.New(`expected either "put" or "delete"`)
		}
		if err != nil {
			return nil, fmt.Errorf("op %d: %w", len(ops), err)
		}
		ops = append(ops, op)
	}
	return ops, d.expect(jsontext.EndArray)
}

func (d opsReader) put(op *wire.Op) error {
	var key, text, coded string
	names, err := d.object(fields{"key": d.text(&key), "if": d.condition(&op.If), "type": d.text(&op.Type), "text": d.text(&text), "value": d.text(&coded)})
	if err != nil {
		return err
	}
	if slices.Contains(names, "text") == slices.Contains(names, "value") {
		return errors.New(`expected either "text", or "value" in base64`)
	}
	if op.Kind, op.Key, op.Value = wire.Put, []byte(key), []byte(text); coded != "" {
		op.Value, err = base64.StdEncoding.DecodeString(coded)
	}
	return err
}

func (d opsReader) delete(op *wire.Op) error {
	var key string
	_, err := d.object(fields{"key": d.text(&key), "if": d.condition(&op.If)})
	op.Kind, op.Key = wire.Delete, []byte(key)
	return err
}

func (d opsReader) condition(c *record.Cond) func() error {
	return func() error {
		names, err := d.object(fields{
			"absent":  func() error { c.Kind = record.Absent; return d.expect(jsontext.True) },
			"present": func() error { c.Kind = record.Present; return d.expect(jsontext.True) },
			"seq":     func() error { c.Kind = record.AtSeq; return d.seq(&c.Seq) },
		})
		if err == nil && len(names) != 1 {
			err = errors.New(`expected exactly one of "absent": true, "present": true and "seq": N`)
		}
		return err
	}
}

// object reads an object, and returns the names of the fields that it has.
func (d opsReader) object(known fields) (names []string, err error) {
	if err := d.expect(jsontext.BeginObject); err != nil {
		return nil, err
	}
	for d.PeekKind() != '}' {
		var name string
		if err := d.text(&name)(); err != nil {
			return nil, err
		}
		if known[name] == nil {
			return nil, fmt.Errorf("unknown field %.100q; the fields are %q", name, slices.Sorted(maps.Keys(known)))
		}
		if err := known[name](); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		names = append(names, name)
	}
	return names, d.expect(jsontext.EndObject)
}

func (d opsReader) text(to *string) func() error {
	return func() error {
		token, err := d.ReadToken()
		if token.Kind() != '"' {
			return d.unexpected("a string", err)
		}
		*to = token.String()
		return nil
	}
}

func (d opsReader) seq(to *uint64) error {
	number, err := d.ReadValue()
	seq, malformed := strconv.ParseUint(string(number), 10, 63)
	if malformed != nil {
		return d.unexpected("a record number", err)
	}
	*to = seq
	return nil
}

func (d opsReader) expect(want jsontext.Token) error {
	if token, err := d.ReadToken(); token.Kind() != want.Kind() {
		return d.unexpected(want.String(), err)
	}
	return nil
}

// unexpected describes a wrong token, or the error in reading it.
func (d opsReader) unexpected(want string, err error) error {
	if err != nil {
		return fmt.Errorf("expected %s after byte %d: %w", want, d.InputOffset(), err)
	}
	return fmt.Errorf("expected %s at byte %d", want, d.InputOffset())
}
