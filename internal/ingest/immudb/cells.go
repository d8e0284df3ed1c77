package immudb

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"graven/internal/sql/types"
)

// columnTypes has, for each type of immudb, the type in the vault and the size of a value if it is fixed.
var columnTypes = map[string]struct {
	name string
	size int
}{
	"INTEGER": {"bigint", 8}, "FLOAT": {"double precision", 8}, "TIMESTAMP": {"timestamp", 8}, "BOOLEAN": {"boolean", 1},
	"UUID": {"uuid", 16}, "VARCHAR": {"text", 0}, "BLOB": {"bytea", 0}, "JSON": {"json", 0},
}

// vaultType returns the column's type in the vault. The values of an unknown type are kept as bytes.
func (c column) vaultType() string {
	if t, known := columnTypes[c.Type]; known {
		return t.name
	}
	return "bytea"
}

// cell is a value that is not NULL, in the encoding of immudb's rows.
type cell struct {
	kind string
	data []byte
}

// parseRow returns the values of a row by the numbers of their columns. NULLs are absent.
func parseRow(value []byte) (columns map[uint32][]byte, intact bool) {
	f := fields{rest: value}
	f.take(4) // their number
	columns = map[uint32][]byte{}
	for !f.failed && len(f.rest) > 0 {
		id := f.id()
		columns[id] = f.sized(4)
	}
	return columns, !f.failed
}

// parseKey reads the primary key from the key of a row's entry, where values are encoded so that they sort as bytes.
func (t *table) parseKey(encoded []byte) (key []cell, intact bool) {
	const sign, notNull = 1 << 63, 0x80
	f := fields{rest: encoded}
	for _, id := range t.Key {
		c := t.Columns[id]
		if f.number(1) != notNull {
			return nil, false
		}
		var data []byte
		switch size := columnTypes[c.Type].size; size {
		case 0:
			data = f.padded(c.Width)
		case 8:
			n := f.number(8) ^ sign
			if c.Type == "FLOAT" && n&sign != 0 {
				n = ^n | sign
			} else if c.Type == "TIMESTAMP" { // keys have nanoseconds, and rows microseconds
				n = uint64(time.Unix(0, int64(n)).UnixMicro())
			}
			data = binary.BigEndian.AppendUint64(nil, n)
		default:
			data = f.take(uint64(size))
		}
		key = append(key, cell{c.Type, data})
	}
	return key, f.exhausted()
}

func (c cell) integer() int64 { return int64(binary.BigEndian.Uint64(c.data)) }

func (c cell) float() float64 { return math.Float64frombits(binary.BigEndian.Uint64(c.data)) }

// text returns the value as Graven's SQL reads it, or says why no column can hold it.
func (c cell) text() (string, error) {
	if size := columnTypes[c.kind].size; size > 0 && len(c.data) != size {
		return "", fmt.Errorf("a value of type %s has %d bytes", c.kind, len(c.data))
	}
	switch c.kind {
	case "INTEGER":
		return strconv.FormatInt(c.integer(), 10), nil
	case "BOOLEAN":
		return strconv.FormatBool(c.data[0] == 1), nil
	case "UUID":
		return hex.EncodeToString(c.data), nil
	case "FLOAT":
		return c.floatText(), nil
	case "TIMESTAMP":
		at := time.UnixMicro(c.integer()).UTC()
		if at.Year() < -4712 {
			return "", fmt.Errorf("a timestamp has the year %d", at.Year())
		}
		return types.Format(types.Of(types.Timestamp), types.Moment(at)), nil
	case "VARCHAR", "JSON":
		if !utf8.Valid(c.data) || bytes.IndexByte(c.data, 0) >= 0 {
			return "", errors.New("a text is not UTF-8, or contains a zero byte")
		}
		if c.kind == "JSON" && !json.Valid(c.data) {
			return "", errors.New("a value of type JSON is malformed")
		}
		return string(c.data), nil
	}
	return `\x` + hex.EncodeToString(c.data), nil
}

// floatText uses the spelling of infinity that both SQL and the JSON of protocol buffers read.
func (c cell) floatText() string {
	switch f := c.float(); {
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	default:
		return strconv.FormatFloat(f, 'g', -1, 64)
	}
}

// parameter returns a value from [table.parseKey] as the REST API takes it.
func (c cell) parameter() map[string]any {
	switch c.kind {
	case "INTEGER":
		return map[string]any{"n": strconv.FormatInt(c.integer(), 10)}
	case "TIMESTAMP":
		return map[string]any{"ts": strconv.FormatInt(c.integer(), 10)}
	case "FLOAT":
		return map[string]any{"f": c.floatText()}
	case "BOOLEAN":
		return map[string]any{"b": c.data[0] == 1}
	case "UUID":
		return map[string]any{"s": hex.EncodeToString(c.data)}
	case "VARCHAR":
		return map[string]any{"s": string(c.data)}
	}
	return map[string]any{"bs": c.data}
}
