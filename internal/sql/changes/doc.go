// Package changes translates what the ledger stores for SQL back into tables, rows and definitions.
//
// SQL keeps everything as keys of one space (docs/format.md, section 19). A row's key holds the
// table's number and the encoded primary key, so it means nothing without the catalogue of its time. A
// [Decoder] reads that catalogue from a [Source] and describes one transaction ([Decoder.Outline])
// or the difference between two positions ([Decoder.Diff]) as a list of [Change] values.
//
// Tables are identified by their first number, never by name, so changes stay correct across renames and after a
// table was dropped. A row that a rewrite only carried to the table's new number has not changed. A row that a large
// transaction wrote early belongs to the record that published the number, and to none if no record did.
// A row has also changed if a definition gives it other values, as a new column with a default does.
//
// Index entries, sequence counters and the catalogue's version follow from the
// changes and are not reported. A key or document that cannot be decoded is reported as an [Unknown]
// change: nothing that SQL could read as data is hidden.
//
//	d := changes.NewDecoder(source)
//	list, err := d.Outline(seq, ops)
//	for i := range list {
//		err = d.Resolve(&list[i])
//		fmt.Println(list[i].String()) // UPDATE orders (id=7)
//	}
package changes
