package routes

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"graven/internal/util/jsontext"
)

// BodyUse says how a handler reads its request body, and so when a digest must be checked.
type BodyUse int

const (
	NoBody    BodyUse = iota
	ReadToEnd         // it changes nothing until it has read the entire body
	Piecewise         // it keeps each piece as it arrives
	Messages          // it answers each message of a stream as it arrives
	SmallJSON         // it decodes one small JSON object
)

// nodeFields describe a node of a cluster. Its routes ignore other fields, and those without a value.
var nodeFields = []string{"id", "name", "address", "api", "region", "bound"}

// maxFields bounds the work for fields that a route ignores.
const maxFields = 1000

// CheckFields refuses what a JSON decoder would drop: unknown and repeated fields, and text after
// the object. A name in the body must agree with the one in the path, if there is one.
func (route *Rules) CheckFields(text []byte, pathName string) error {
	expected := fmt.Sprintf("expected one JSON object {%s}", strings.Join(route.fields, ", "))
	if n := jsontext.Count(text, 1); n > maxFields {
		return invalid("%s, but the body has %d fields", expected, n)
	}
	if err := json.Unmarshal(text, new(map[string]json.RawMessage)); err != nil {
		return invalid("%s: %v", expected, err)
	}
	in := json.NewDecoder(bytes.NewReader(text))
	_, _ = in.Token() // the text is a valid object or null, so no call below fails
	var seen []string
	for in.More() {
		token, _ := in.Token()
		value := nextScalar(in)
		name := strings.ToLower(fmt.Sprint(token)) // as encoding/json matches names
		switch {
		case !slices.Contains(route.fields, name) && strings.Contains(route.Name, " /cluster/nodes") &&
			(value == nil || value == "" || value == 0.0 || value == false || !resembles(name, nodeFields) && !route.Significant(name)):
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

// nextScalar decodes the next value of valid JSON. It returns the text of an array or object, which could take many times
// its size if it were built.
func nextScalar(in *json.Decoder) (value any) {
	var raw json.RawMessage
	_ = in.Decode(&raw)
	if raw[0] == '[' || raw[0] == '{' {
		return string(raw)
	}
	_ = json.Unmarshal(raw, &value)
	return value
}
