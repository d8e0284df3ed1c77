// Package catalogue finds the record of a sealed block without reading the log, so that opening a vault costs the same
// however many blocks it has.
//
// # Model
//
// The catalogue is a few files in the format of package segment. Each has the block records of one range of the log, and
// the ranges follow each other from record 0. An update adds one file, which takes in the newest files while they are not
// much larger. So there are O(log n) files, and each row is written O(log n) times. docs/format.md §12.10 specifies them.
//
// A range may end at any commit line, unlike those of the index. Startup can begin inside a run, and one run may have
// thousands of blocks.
//
// # Invariants
//
//   - A file is used only if the log has the commit line that ends it, or ends a later file of its chain.
//   - A block that is looked up is compared with its line in the log.
//   - A missing, damaged or foreign file costs a read of the block records from the log, and never changes an answer.
//   - A crash leaves a file complete or absent, and a new file is durable before those that it replaces are removed.
//
// # Example
//
//	err := catalogue.Update(ctx, source, size) // the writer, now and then
//	c := catalogue.Open(source, size)
//	defer c.Close()
//	rec, err := c.Numbered("main", 7)
package catalogue
