package types

import "graven/internal/sql/sqlstate"

// maxArray bounds an array in memory, in bytes.
const maxArray = 256 << 20

// header is what an element of an array takes beside its bytes.
const header = 16

// Size is about how many bytes a value takes in memory.
func Size(v any) int {
	switch x := v.(type) {
	case string:
		return len(x)
	case []byte:
		return len(x)
	case Decimal:
		return x.int().BitLen() / 8
	case []any:
		n := header * len(x)
		for _, e := range x {
			n += Size(e)
		}
		return n
	}
	return 0
}

// Append appends to an array whose elements take some bytes until now. It refuses what would be too much.
func Append(list []any, v any, size *int) ([]any, error) {
	if *size += header + Size(v); *size > maxArray {
		return nil, arrayTooLarge()
	}
	return append(list, v), nil
}

func arrayTooLarge() error {
	return sqlstate.New(sqlstate.LimitExceeded, "the array would take more than %d bytes", maxArray)
}
