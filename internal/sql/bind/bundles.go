package bind

import (
	"bytes"
	"database/sql/driver"
	"encoding/gob"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/engine"
)

// The engine refuses a call with 1,000 arguments, but a long ARRAY[…] has one for each element that is not a constant.
// Such a call gets bundles instead, each of which is one value made of many.

// maxArguments is the most values that a call or a bundle takes.
const maxArguments = 900

// bundles returns the calls that bundle some texts for the engine.
func (b *Binder) bundles(texts []string) (calls []string) {
	const key = "bundle"
	number, known := b.calls[key]
	if !known {
		number = b.conn.Func(func(values []driver.Value) (driver.Value, error) {
			var bundle bytes.Buffer
			err := gob.NewEncoder(&bundle).Encode(values)
			return bundle.Bytes(), err
		})
		b.calls[key], b.Numbers = number, append(b.Numbers, number)
	}
	for part := range slices.Chunk(texts, maxArguments) {
		calls = append(calls, "x("+strconv.FormatInt(number, 10)+","+strings.Join(part, ",")+")")
	}
	return calls
}

// unbundling returns a function that calls do with the values in its bundles.
func unbundling(do engine.Func) engine.Func {
	return func(bundles []driver.Value) (driver.Value, error) {
		var all []driver.Value
		for _, bundle := range bundles {
			var values []driver.Value
			if err := gob.NewDecoder(bytes.NewReader(bundle.([]byte))).Decode(&values); err != nil {
				return nil, err
			}
			all = append(all, values...)
		}
		return do(all)
	}
}
