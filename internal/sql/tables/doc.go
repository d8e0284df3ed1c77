// Package tables maps tables onto the keys of a vault, as section 19 of docs/format.md specifies.
//
// A [Catalog] holds the definitions at one position of the ledger and never changes. A [Table] encodes
// its rows and index entries as keys and documents. A [Reader] reads those keys at one position, with
// the writes of a transaction on top, and records what it read. [Reader.AddTo] turns that into a
// ledger transaction whose conditions fail if another transaction changed any of it.
//
//	r := tables.NewReader(view, true)
//	c, err := tables.ReadCatalog(r)
//	err = r.Each(c.Tables.Get("orders"), leaveOut, func(key []byte, row []any) error { … })
package tables
