package tables

import (
	"strconv"
	"strings"
)

// Temporary tables, views and sequences have the numbers from FirstTemporary to LastTemporary, and no other object does.
// The range ends where object identifiers would overflow.
const (
	FirstTemporary = 1_000_000
	LastTemporary  = 1_048_000
)

// TempCatalogKey is to temporary definitions what [CatalogKey] is to the others: its value changes whenever one of them does.
const TempCatalogKey = CatalogKey + " '" + Temp + ". "

func temporaryNumber(n int64) bool { return FirstTemporary <= n && n <= LastTemporary }

// IsTemporary reports whether a key belongs to a temporary object. Such keys never reach the ledger.
func IsTemporary[K string | []byte](key K) bool {
	if len(key) == 0 || key[0] != '/' {
		return len(key) > 0 && key[0] == 'g' && temporaryNumber(numberOf(key)) // g: seven digits
	}
	_, name, _ := strings.Cut(string(key), " ")
	number, _ := Owner(string(key))
	return strings.HasPrefix(name, "'"+Temp+".") || temporaryNumber(number)
}

// Owner returns the number of the table or sequence whose row, index entry or counter a key is, and the prefix of all
// such keys of it. For a definition it returns 0 and the key.
func Owner(key string) (number int64, prefix string) {
	if digits, ok := strings.CutPrefix(key, CounterPrefix); ok {
		number, _ = strconv.ParseInt(strings.TrimSpace(digits), 10, 64)
		return number, key
	}
	if number = numberOf(key); number == 0 {
		return 0, key
	}
	return number, tablePrefix(number)
}

// Temporary reports whether the table is in the session's temporary schema.
func (t *Table) Temporary() bool { return temporaryNumber(t.Number) }

// Temporary reports whether the sequence is in the session's temporary schema.
func (q *Sequence) Temporary() bool { return temporaryNumber(q.Number) }

// TemporaryWrites returns the transaction's writes to temporary objects, or nil if it has none.
func (r *Reader) TemporaryWrites() (writes map[string]*Write) {
	if r.temporary == 0 {
		return nil
	}
	writes = make(map[string]*Write, r.temporary)
	for key, w := range r.Writes {
		if IsTemporary(key) {
			writes[key] = w
		}
	}
	return writes
}
