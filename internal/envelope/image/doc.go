// Package image stores named objects in one raw block device or image file, without a
// file system. A [Disk] is an [fsx.Disk], so the engine runs on it unchanged, and [Export]
// turns it into an ordinary store folder.
//
// The device is divided into blocks of 4,096 bytes (docs/format.md has the field tables):
//
//	superblock 0 | superblock 1 | journal area 0 | journal area 1 | data
//
// A file is a list of extents in the data area, and is overwritten in place. Names, lengths
// and extents are kept in memory; file contents are not. A commit appends all changes to
// them to the journal as one checksummed batch. The first batch of an area is a snapshot of
// the whole tree. Compaction writes a new snapshot to the other area.
//
// Syncing a file that was only overwritten, as the write-ahead log is, costs one device
// sync and no commit. Syncing a file that grew costs two.
//
// Invariants:
//   - A batch is written only after the data that it refers to is durable, and a block is
//     filled completely before it becomes part of a file. No file ever shows bytes of another.
//   - A freed block is reused only after the commit that frees it is durable.
//   - A superblock names a batch only after that batch is durable. A journal that ends before
//     that batch is damaged, not torn, and the image does not open.
//   - A snapshot of the tree always fits in a journal area, so a full image can still commit,
//     remove files and be opened.
//   - After a failed device write or sync nothing more is written.
//
// File contents have no checksums here, because the engine verifies its own files.
//
// Example:
//
//	err := image.FormatFile("ledger.img", 1<<30, false)
//	disk, err := image.OpenFile("ledger.img", image.Options{})
//	store, err := store.Create(ctx, base.Host{Disk: disk, Close: disk.Close, …}, …)
package image
