package main

import (
	"encoding/base64"
	"encoding/hex"
	"time"

	"graven/record"
)

// endKey is end of an object that must have a key.
func (o *object) endKey(key []byte) error {
	if err := o.end(); err != nil || key != nil {
		return err
	}
	return usage("key is missing")
}

// key takes bytes: text under a name, or base64 under the name that ends with 64;
// nil: neither is there, or they are empty.
func (o *object) key(name string) []byte {
	text, coded := o.text(name), o.text(name+"64")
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

// space takes the space of keys, which is that of users if it is not there.
func (o *object) space() byte {
	text := o.text("space")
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

// moment takes the position or the time of a claim about the past.
func (o *object) moment() (m record.Moment) {
	at, text := o.number("at"), o.text("time")
	switch {
	case at != nil && text != nil:
		o.fail("at", "one of at and time", []byte("both"))
	case at != nil && *at == 0:
		o.fail("at", "a positive integer", []byte("0"))
	case at != nil:
		m.At = *at
	case text != nil:
		t, err := parseInstant(*text)
		if t = t.UTC(); err != nil || t.Year() < 1 || t.Year() > 9999 || t.IsZero() {
			o.fail("time", "a time (2026-11-21T12:00:00Z) or a date (2026-11-21)", []byte(*text))
			t = time.Time{}
		}
		m.Time = t
	}
	return m
}
