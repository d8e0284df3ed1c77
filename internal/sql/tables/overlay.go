package tables

import (
	"cmp"
	"encoding/binary"
	"iter"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/sql/scratch"
	"graven/internal/sql/types"
	"graven/internal/util/cache"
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

// overlay is a position of the ledger with the writes of a transaction's scratch file on top.
type overlay struct {
	View
	spilled
	owned    reservations // the scratch file has no other keys
	reserved reservations // the ledger has no such keys
}

// over returns a position in the space of SQL as the transaction sees it.
func (r *Reader) over(v View) View {
	if o, is := v.(*overlay); is {
		v = o.View
	}
	if v = v.In(record.SpaceSQL); r.runs() == nil {
		return v
	}
	return &overlay{v, r.early.spilled, r.early.owned(), r.early.reserved}
}

func (r *Reader) runs() scratch.Snapshot {
	if r.early == nil {
		return nil
	}
	return r.early.runs
}

// entry has neither a record nor a version number. In place of the hash it has the value's offset, and the number of
// the file, which identify the value just as well for the cache of rows.
func (o *overlay) entry(it scratch.Item) ledger.Entry {
	e := ledger.Entry{Key: []byte(it.Key), Live: true, Size: uint64(it.Value.Size) - uint64(it.Note)}
	binary.BigEndian.PutUint64(e.Value[:], cache.Spread(uint64(it.Value.At)))
	binary.BigEndian.PutUint64(e.Value[8:], uint64(it.Value.At))
	binary.BigEndian.PutUint64(e.Value[16:], o.store.ID())
	return e
}

func (o *overlay) Bytes(e ledger.Entry) ([]byte, error) {
	if e.N != 0 {
		return o.View.Bytes(e)
	}
	b, err := o.store.Read(scratch.Extent{At: int64(binary.BigEndian.Uint64(e.Value[8:])), Size: int64(e.Size)})
	return b, scratchError(err)
}

func (o *overlay) Get(key []byte) (ledger.Entry, error) {
	if !holds(o.owned, key) {
		return o.View.Get(key)
	}
	it, found, err := o.store.Get(o.runs, string(key))
	switch {
	case err != nil:
		return ledger.Entry{}, scratchError(err)
	case found && !it.Deleted:
		return o.entry(it), nil
	case found || holds(o.reserved, key):
		return ledger.Entry{}, base.ErrNotFound
	}
	return o.View.Get(key)
}

// List relies on every range being within one index or within the catalogue. It has no deleted keys of the scratch file.
func (o *overlay) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	if len(q.Prefix) > 0 && holds(o.owned, q.Prefix) {
		q.Prefix, q.From, q.To = nil, q.Prefix, After(q.Prefix)
	}
	if !holds(o.owned, q.From) {
		return o.View.List(q)
	}
	limit := q.Limit
	q.Limit = 0
	return func(yield func(ledger.Entry, error) bool) {
		n := 0
		give := func(e ledger.Entry, err error) bool { n++; return yield(e, err) && err == nil && n != limit }
		scan := o.store.Scan(o.runs, string(q.From), string(q.To), q.Reverse)
		own, more := scan.Next()
		giveOwn := func() bool {
			it := own
			own, more = scan.Next()
			return it.Deleted || give(o.entry(it), nil)
		}
		if !holds(o.reserved, q.From) {
			for e, err := range o.View.List(q) {
				for err == nil && more && scan.Before(own.Key, string(e.Key)) {
					if !giveOwn() {
						return
					}
				}
				err = cmp.Or(err, scratchError(scan.Err()))
				if replaced := err == nil && more && own.Key == string(e.Key); !replaced && !give(e, err) {
					return
				}
			}
		}
		for more {
			if !giveOwn() {
				return
			}
		}
		if err := scan.Err(); err != nil {
			give(ledger.Entry{}, scratchError(err))
		}
	}
}
