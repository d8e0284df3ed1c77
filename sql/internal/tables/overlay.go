package tables

import (
	"iter"
	"strings"

	"graven"
	"graven/record"
	"graven/sql/types"
)

// numberOf returns the table number with which a key begins, or 0 if it begins with no positive number.
func numberOf[K string | []byte](key K) (n int64) {
	if len(key) == 0 || key[0] < 'a' || key[0] > 'r' {
		return 0
	}
	for i := 1; i < len(key) && '0' <= key[i] && key[i] <= '9'; i++ {
		n = n*10 + int64(key[i]-'0')
	}
	return n
}

// tablePrefix begins all keys of a table.
func tablePrefix(number int64) string {
	key, _ := types.AppendKey(nil, types.Of(types.Int8), number)
	return string(key)
}

// IndexOf returns the numbers of the table and the index with which a key begins.
func IndexOf(key string) string {
	table := strings.IndexByte(key, ' ') + 1
	return key[:table+strings.IndexByte(key[table:], ' ')+1]
}

// written describes the early writes that are in the ledger. Its parts are replaced, never changed, so a copy stays valid.
type written struct {
	reserved reservations
	ahead    View              // a position that has them all; nil: there are none
	greatest map[string]string // the greatest key of each index, which saves ascending keys their lookups
}

// overlay reads a transaction's reserved tables and indexes after its early writes, and all other keys at the transaction's position.
type overlay struct {
	View
	written
}

// over returns a position in the space of SQL as the transaction sees it.
func (r *Reader) over(v View) View {
	if o, is := v.(*overlay); is {
		v = o.View
	}
	if v = v.In(record.SpaceSQL); r.ahead() == nil {
		return v
	}
	return &overlay{v, r.early.written}
}

func (r *Reader) ahead() View {
	if r.early == nil {
		return nil
	}
	return r.early.ahead
}

func (o *overlay) of(key []byte) View {
	if holds(o.reserved, key) {
		return o.ahead
	}
	return o.View
}

func (o *overlay) Get(key []byte) (graven.Entry, error) {
	if !holds(o.reserved, key) {
		return o.View.Get(key)
	}
	if k := string(key); k > o.greatest[IndexOf(k)] {
		return graven.Entry{}, graven.ErrNotFound
	}
	return o.ahead.Get(key)
}

// List relies on every range being within one index or within the catalogue.
func (o *overlay) List(q graven.Query) iter.Seq2[graven.Entry, error] {
	if len(q.Prefix) > 0 {
		return o.of(q.Prefix).List(q)
	}
	return o.of(q.From).List(q)
}

func (o *overlay) Bytes(e graven.Entry) ([]byte, error) { return o.of(e.Key).Bytes(e) }
