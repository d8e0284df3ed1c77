// Package packed stores rows of engine values as bytes in memory and in temporary files.
//
// A row is the number of its values, and then each of them: a letter for its kind and the value, a text with its length
// before it. The form never outlives a statement.
package packed

import (
	"database/sql/driver"
	"encoding/binary"
	"math"
)

// Append appends a row.
func Append(b []byte, row []driver.Value) []byte {
	b = binary.AppendUvarint(b, uint64(len(row)))
	for _, v := range row {
		switch x := v.(type) {
		case int64:
			b = binary.AppendVarint(append(b, 'i'), x)
		case float64:
			b = binary.BigEndian.AppendUint64(append(b, 'f'), math.Float64bits(x))
		case string:
			b = append(binary.AppendUvarint(append(b, 's'), uint64(len(x))), x...)
		case []byte:
			b = append(binary.AppendUvarint(append(b, 'b'), uint64(len(x))), x...)
		default:
			b = append(b, 'n')
		}
	}
	return b
}

// Read appends the values of the first row in b to row, and returns the other rows. Byte slices share the memory of b.
func Read(row []any, b []byte) (_ []any, rest []byte) {
	count, w := binary.Uvarint(b)
	for b = b[w:]; count > 0; count-- {
		kind := b[0]
		switch b = b[1:]; kind {
		case 'i':
			n, w := binary.Varint(b)
			row, b = append(row, n), b[w:]
		case 'f':
			row, b = append(row, math.Float64frombits(binary.BigEndian.Uint64(b))), b[8:]
		case 's':
			n, w := binary.Uvarint(b)
			row, b = append(row, string(b[w:][:n])), b[w:][n:]
		case 'b':
			n, w := binary.Uvarint(b)
			row, b = append(row, b[w:][:n:n]), b[w:][n:]
		default:
			row = append(row, nil)
		}
	}
	return row, b
}
