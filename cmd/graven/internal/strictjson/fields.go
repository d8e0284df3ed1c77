package strictjson

import (
	"encoding/base64"
	"encoding/hex"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record"
)

// EndKey is end of an object that must have a key.
func (o *Object) EndKey(key []byte) error {
	if err := o.End(); err != nil || key != nil {
		return err
	}
	return cli.Usage("key is missing")
}

// Key takes bytes: text under a name, or base64 under the name that ends with 64;
// nil: neither is there, or they are empty.
func (o *Object) Key(name string) []byte {
	text, coded := o.Text(name), o.Text(name+"64")
	switch {
	case text != nil && coded != nil:
		o.fail(name, "one of "+name+" and "+name+"64", []byte("both"))
	case text != nil && *text != "":
		return []byte(*text)
	case coded != nil:
		key, err := base64.StdEncoding.Strict().DecodeString(*coded)
		if err != nil {
			o.fail(name+"64", "base64", []byte(*coded))
		}
		if len(key) > 0 {
			return key
		}
	}
	return nil
}

// Space takes the space of keys, which is that of users if it is not there.
func (o *Object) Space() byte {
	text := o.Text("space")
	if text == nil {
		return record.SpaceUser
	}
	b, err := hex.DecodeString(*text)
	if err != nil || len(b) != 1 {
		o.fail("space", "two hex digits", []byte(*text))
		return 0
	}
	return b[0]
}

// Moment takes the position or the time of a claim about the past.
func (o *Object) Moment() (m record.Moment) {
	at, text := o.Number("at"), o.Text("time")
	switch {
	case at != nil && text != nil:
		o.fail("at", "one of at and time", []byte("both"))
	case at != nil && *at == 0:
		o.fail("at", "a positive integer", []byte("0"))
	case at != nil:
		m.At = *at
	case text != nil:
		t, err := cli.ParseInstant(*text)
		if t = t.UTC(); err != nil || t.Year() < 1 || t.Year() > 9999 || t.IsZero() {
			o.fail("time", "a time (2026-11-21T12:00:00Z) or a date (2026-11-21)", []byte(*text))
			t = time.Time{}
		}
		m.Time = t
	}
	return m
}
