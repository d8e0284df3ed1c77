package strictjson

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"graven/cmd/graven/internal/cli"
)

// Object is a JSON object whose members are taken one by one. It is read strictly:
// encoding/json would take a name in any case, the last of two members with one
// name, null for nothing, and half of a surrogate pair for U+FFFD. What somebody
// wrote and nobody reads must not look as if it held.
type Object struct {
	members map[string]jsontext.Value // not taken yet
	known   []string                  // that were asked for
	Err     error                     // the first
}

// maxMembers is more fields than any op has. It bounds the memory for one long line.
const maxMembers = 64

// ParseObject reads text that is one JSON object. The result refers to text.
func ParseObject(text []byte) (*Object, error) {
	o := &Object{members: map[string]jsontext.Value{}}
	// Names that appear twice and broken Unicode are refused below, with the name of the field.
	d := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if t, _ := d.ReadToken(); t.Kind() != '{' {
		return nil, cli.Usage("expected one JSON object {…}, got %s", cli.Shortened(text))
	}
	for {
		t, err := d.ReadToken()
		if err != nil {
			return nil, broken(err)
		} else if t.Kind() == '}' {
			break
		}
		name := t.String()
		value, err := d.ReadValue()
		if err != nil {
			return nil, broken(err)
		}
		if _, twice := o.members[name]; twice {
			return nil, cli.Usage("field %q appears twice", name)
		}
		if len(o.members) == maxMembers {
			return nil, cli.Usage("the object has more than %d fields", maxMembers)
		}
		o.members[name] = text[int(d.InputOffset())-len(value) : d.InputOffset()]
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return nil, cli.Usage("expected one JSON object with nothing after it")
	}
	return o, nil
}

func broken(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return cli.Usage("invalid JSON: the object is not closed")
	}
	return cli.Usage("invalid JSON: %w", cmp.Or(errors.Unwrap(err), err))
}

// take removes a member; ok is false if it is not there.
func (o *Object) take(name string) (value jsontext.Value, ok bool) {
	o.known = append(o.known, name)
	value, ok = o.members[name]
	delete(o.members, name)
	return value, ok
}

func (o *Object) fail(name, wanted string, got []byte) {
	if o.Err == nil {
		o.Err = cli.Usage("%s: expected %s, got %s", name, wanted, cli.Shortened(got))
	}
}

// Text takes a string; nil: it is not there.
func (o *Object) Text(name string) *string {
	value, ok := o.take(name)
	if !ok {
		return nil
	}
	text, err := jsontext.AppendUnquote(nil, value)
	if value.Kind() != '"' {
		o.fail(name, "a string", value)
	} else if err != nil {
		o.fail(name, "valid Unicode text", value)
	}
	return new(string(text))
}

// Number takes a whole number; nil: it is not there.
func (o *Object) Number(name string) *uint64 {
	value, ok := o.take(name)
	if !ok {
		return nil
	}
	n, err := strconv.ParseUint(string(value), 10, 53)
	if err != nil {
		o.fail(name, "a non-negative integer", value)
	}
	return &n
}

// Flag takes a member that is true where it is there.
func (o *Object) Flag(name string) bool {
	value, ok := o.take(name)
	if ok && string(value) != "true" {
		o.fail(name, "true (or omit the field)", value)
	}
	return ok
}

// Object takes an object; nil: it is not there.
func (o *Object) Object(name string) *Object {
	value, ok := o.take(name)
	if !ok {
		return nil
	}
	inner, err := ParseObject(value)
	if err != nil {
		inner = &Object{}
		if o.Err == nil {
			o.Err = fmt.Errorf("%s: %w", name, err)
		}
	}
	return inner
}

// End is the first error; a member that nobody took is one.
func (o *Object) End() error {
	if o.Err != nil {
		return o.Err
	}
	if left := slices.Sorted(maps.Keys(o.members)); len(left) > 0 {
		return cli.Usage("unknown field %q; the fields are %s", left[0], strings.Join(o.known, ", "))
	}
	return nil
}
