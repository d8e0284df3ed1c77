package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"graven"
	"graven/proof"
	"graven/server/digest"
)

// bodyUse says how a handler reads its request body, and so when a digest must be checked.
type bodyUse int

const (
	noBody    bodyUse = iota
	readToEnd         // it changes nothing until it has read the entire body
	piecewise         // it keeps each piece as it arrives
	messages          // it answers each message of a stream as it arrives
	smallJSON         // it decodes one small JSON object
)

const (
	// maxDigested bounds a piecewise body with a digest, which waits in memory until it is checked.
	maxDigested = 64 << 20
	// maxSmallJSON bounds a smallJSON body. The largest is a witness policy, with escapes.
	maxSmallJSON = 2 * proof.MaxPolicy
)

// prepareBody checks the body of a request as far as possible now. It replaces r.Body so that a
// wrong digest is an error before the handler changes anything.
func (route *rules) prepareBody(r *http.Request) error {
	from, err := digest.NewReader(r.Body, r.Header, r.Trailer)
	if err != nil {
		return invalid("%v", err)
	}
	r.Body = &digested{from, r.Body, route.typed}
	b, _ := r.Context().Value(bodyKey{}).(*body) // nil on a route that needs no credential
	switch {
	case route.body == smallJSON:
		text, err := readWhole(r, maxSmallJSON, "request")
		if err != nil {
			return err
		}
		return route.checkFields(text, r.PathValue("name"))
	case route.body == noBody || r.ContentLength == 0:
		n := 0
		if r.ContentLength <= 0 {
			n, err = io.ReadFull(r.Body, make([]byte, 1))
		}
		if r.ContentLength > 0 || n > 0 {
			return invalid("%s takes no request body; send the request without one", route.name)
		}
		if !errors.Is(err, io.EOF) {
			return cutOff(err)
		}
	case route.body == messages && from.Declared():
		return invalid("%s acts on each message before the stream ends, so it cannot check a digest of the body; remove the digest", route.name)
	case route.body == piecewise && from.Declared():
		_, err = readWhole(r, maxDigested, "body with a digest (send it in smaller parts)")
		return err
	case route.body == readToEnd && b != nil && b.limit > 0 && r.ContentLength > b.limit+messageHead:
		return &graven.LimitError{Field: "request", Value: uint64(r.ContentLength), Limit: uint64(b.limit)}
	}
	return nil
}

// readWhole reads a body of at most limit bytes, counts it against the caller's memory, and leaves
// a reader of the same bytes in r.Body.
func readWhole(r *http.Request, limit int64, what string) ([]byte, error) {
	if r.ContentLength > limit {
		return nil, &graven.LimitError{Field: what, Value: uint64(r.ContentLength), Limit: uint64(limit)}
	}
	bodyOf(r.Context()).most = limit
	text, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
	if err != nil {
		return nil, cutOff(err)
	}
	if int64(len(text)) > limit {
		return nil, &graven.LimitError{Field: what, Value: uint64(len(text)), Limit: uint64(limit)}
	}
	r.Body = io.NopCloser(bytes.NewReader(text))
	return text, nil
}

// digested is a request body that ends with [graven.ErrInvalid] if a digest is wrong.
type digested struct {
	from *digest.Reader
	io.Closer
	typed bool
}

func (d *digested) Read(p []byte) (int, error) {
	n, err := d.from.Read(p)
	if _, wrong := errors.AsType[*digest.Error](err); wrong {
		if err = invalid("%v", err); d.typed {
			err = asConnect(err)
		}
	}
	return n, err
}

// checkFields refuses what a JSON decoder would drop: unknown and repeated fields, and text after
// the object. A name in the body must agree with the one in the path, if there is one.
func (route *rules) checkFields(text []byte, pathName string) error {
	expected := fmt.Sprintf("expected one JSON object {%s}", strings.Join(route.fields, ", "))
	if err := json.Unmarshal(text, new(map[string]json.RawMessage)); err != nil {
		return invalid("%s: %v", expected, err)
	}
	in := json.NewDecoder(bytes.NewReader(text))
	_, _ = in.Token() // the text is a valid object or null, so no call below fails
	var seen []string
	for in.More() {
		var value any
		token, _ := in.Token()
		_ = in.Decode(&value)
		name := strings.ToLower(fmt.Sprint(token)) // as encoding/json matches names
		switch {
		case name == "id" && value == 0.0: // graven cluster sends it for a node that has none yet
		case !slices.Contains(route.fields, name):
			return invalid("unknown field %.100q: %s", token, expected)
		case slices.Contains(seen, name):
			return invalid("field %q is given twice; give it once", name)
		case name == "name" && pathName != "" && value != "" && value != pathName:
			return invalid("the body names the node %.100q, but the path names %.100q; a node cannot be renamed", fmt.Sprint(value), pathName)
		}
		seen = append(seen, name)
	}
	return nil
}
