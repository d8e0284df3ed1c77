package tables

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// A reservation is a range of numbers that only one transaction may use, even if it never commits.
type reservation struct {
	table       int64 // 0: the numbers are those of tables; otherwise those of indexes of this table
	first, last int64
}

type reservations []reservation

// holds reports whether a key is under a reserved number.
func holds[K string | []byte](list reservations, key K) bool {
	table := numberOf(key)
	if table == 0 || temporaryNumber(table) {
		return false
	}
	for _, r := range list {
		n := table
		if r.table == table {
			n = indexNumberOf(key)
		} else if r.table != 0 {
			continue
		}
		if r.first <= n && n <= r.last {
			return true
		}
	}
	return false
}

// indexNumberOf returns the number that follows the table's number in a key, or 0 if none does.
func indexNumberOf[K string | []byte](key K) int64 {
	for i := range len(key) {
		if key[i] == ' ' {
			return numberOf(key[i+1:])
		}
	}
	return 0
}

// version is a key with the record that wrote it.
type version struct {
	key string
	seq uint64
}

// WritesEarly reports whether the transaction has reserved any number.
func (r *Reader) WritesEarly() bool { return r.early != nil }

// Reserved returns the greatest number of a table that the transaction has reserved, or 0.
func (r *Reader) Reserved() int64 { return r.lastReserved(0) }

// ReservedIndexes returns the greatest number of an index that the transaction has reserved, by the table's number.
func (r *Reader) ReservedIndexes() map[int64]int {
	if r.early == nil {
		return nil
	}
	last := map[int64]int{}
	for _, numbers := range r.early.reserved {
		if numbers.table != 0 {
			last[numbers.table] = int(numbers.last)
		}
	}
	return last
}

func (r *Reader) lastReserved(table int64) (last int64) {
	if r.early == nil {
		return 0
	}
	for _, numbers := range r.early.reserved {
		if numbers.table == table {
			last = numbers.last
		}
	}
	return last
}

// required returns the version of a definition that the commit requires: the one that was read, or the transaction's
// own reservation after it.
func (r *Reader) required(key string) uint64 {
	seq := r.Points[key]
	for r.early != nil && r.early.successors[version{key, seq}] != 0 {
		seq = r.early.successors[version{key, seq}]
	}
	return seq
}

// reserving is a record that reserves numbers, while it is put together.
type reserving struct {
	reader    *Reader
	newest    *Reader
	numbers   reservations
	documents map[string][]byte
}

// reserve makes the numbers durable that the transaction has given to tables and indexes, if it has written keys under them.
func (r *Reader) reserve() error {
	own, err := r.counters()
	if err != nil || own.Last == 0 {
		return err
	}
	res := &reserving{reader: r, newest: &Reader{View: r.Outlet.Newest().In(record.SpaceSQL)}, documents: map[string][]byte{}}
	committed := firstCounters().Versioned()
	text, err := res.committed(CatalogKey)
	if text != nil {
		committed = Counters{}
		err = json.Unmarshal(text, &committed)
	}
	if err != nil {
		return err
	}
	used, definitions := r.numbersInUse()
	for table := range used {
		if committed.Last < table && table <= own.Last {
			res.numbers, committed.Last = append(res.numbers, reservation{first: committed.Last + 1, last: own.Last}), own.Last
		}
	}
	for _, key := range definitions {
		if err := res.addIndexes(key, used); err != nil {
			return err
		}
	}
	if len(res.numbers) == 0 {
		return nil
	}
	// The catalogue key is written even for indexes alone, because sessions keep their definitions while it is unchanged.
	if res.documents[CatalogKey], err = json.Marshal(committed); err != nil {
		return err
	}
	return res.commit()
}

// numbersInUse looks at the writes in memory that are under no reserved number. It returns the greatest index number
// among them for each permanent table, and the keys of tables' definitions.
func (r *Reader) numbersInUse() (used map[int64]int64, definitions []string) {
	used = map[int64]int64{}
	for key := range r.Writes {
		switch table := numberOf(key); {
		case IsTemporary(key) || r.early.owns(key):
		case strings.HasPrefix(key, TablePrefix):
			definitions = append(definitions, key)
		case table != 0:
			used[table] = max(used[table], indexNumberOf(key)%copyIndex) // a mark of copies belongs to no index
		}
	}
	return used, definitions
}

// committed returns the newest committed text of a definition that the transaction has written, or nil if there is none.
func (res *reserving) committed(key string) ([]byte, error) {
	it, there, err := res.newest.Peek([]byte(key))
	if err != nil {
		return nil, err
	}
	if it.Entry.Seq != res.reader.required(key) { // another transaction may have used the same numbers
		return nil, LedgerError(&base.ConflictError{Key: strconv.Quote(key), Wanted: "no change", Found: "another definition"})
	}
	if !there {
		return nil, nil
	}
	return res.newest.Text(it)
}

// addIndexes reserves the numbers in use that the table with a key has not given out yet.
func (res *reserving) addIndexes(key string, used map[int64]int64) error {
	text, err := res.committed(key)
	if err != nil || text == nil {
		return err
	}
	t, err := ReadTable(text)
	if err != nil || used[t.Number] <= int64(t.Last) {
		return err
	}
	if err := t.Known(); err != nil {
		return err
	}
	res.numbers = append(res.numbers, reservation{table: t.Number, first: int64(t.Last) + 1, last: used[t.Number]})
	t.Last = int(used[t.Number])
	res.documents[key], err = Document(t)
	return err
}

func (res *reserving) commit() error {
	r, tx := res.reader, &vault.Tx{}
	tx.In(record.SpaceSQL)
	for _, key := range slices.Sorted(maps.Keys(res.documents)) {
		content, err := (&Write{Text: res.documents[key]}).content(r.Outlet.Context(), r.Outlet.Stage)
		if err != nil {
			return LedgerError(err)
		}
		tx.Put([]byte(key), content, vault.PutOptions{If: condition(r.required(key))})
	}
	// A crash before this commit leaves nothing. A crash after it leaves numbers that no table or index will ever have.
	seq, err := r.Outlet.Commit(r.Outlet.Context(), tx)
	if err != nil {
		return LedgerError(err)
	}
	if r.early == nil {
		r.early = &early{successors: map[version]uint64{}}
	}
	for key := range res.documents {
		r.early.successors[version{key, r.required(key)}] = seq
	}
	r.early.reserved = slices.Concat(r.early.reserved, res.numbers)
	r.forgetOwned()
	r.requeue()
	r.View = r.over(r.View)
	return nil
}

// definedTables returns the definitions of tables that the transaction has written, by their keys.
func (r *Reader) definedTables() (map[string]*Table, error) {
	defined := map[string]*Table{}
	for _, key := range r.Own([]byte(TablePrefix), After([]byte(TablePrefix))) {
		if w := r.Writes[key]; !w.Deleted {
			t, err := ReadTable(w.Text)
			if err != nil {
				return nil, err
			}
			defined[key] = t
		}
	}
	return defined, nil
}

// keepReservations makes the last record follow the reservations. It requires their versions of the definitions, and
// does not give their numbers back, as a document would that Rewind has restored.
func (r *Reader) keepReservations() error {
	for replaced := range r.early.successors {
		if _, read := r.Points[replaced.key]; read {
			r.Points[replaced.key] = r.required(replaced.key)
		}
	}
	defined, err := r.definedTables()
	if err != nil {
		return err
	}
	for key, t := range defined {
		if last := int(r.lastReserved(t.Number)); t.Last < last {
			t.Last = last
			text, err := Document(t)
			if err != nil {
				return err
			}
			r.set(key, &Write{Text: text})
		}
	}
	own, err := r.counters()
	if err != nil || own.Last == 0 || own.Last >= r.Reserved() {
		return err
	}
	own.Last = r.Reserved()
	text, err := json.Marshal(own)
	r.set(CatalogKey, &Write{Text: text})
	return err
}
