// Package object maps the objects of S3 to the keys of a vault. It knows nothing of HTTP.
//
// # Model
//
// An object is a user's key, and its version id is the number of the record that wrote it. A delete marker is a delete.
// The transaction that puts an object also puts its [Meta], under the same key in [record.SpaceObject]. A value that
// another API wrote has none, and gets an ETag that is derived from its id.
//
// A ledger cannot remove a version. Deleting one puts its name into [record.SpaceHidden], and a [Bucket] then skips it.
// The current version of an object is the newest that is not hidden. Other APIs ignore that space, and see a
// [StandIn].
//
// Tags that are set later are in [record.SpaceTags], under the same names.
//
// Object Lock uses the vault's own locks and holds; see [retentionadmin.Lock].
//
// # Invariants
//
//   - Metadata belongs to a version only if the same record wrote both.
//   - A hidden version stays hidden.
//   - A version is hidden only if no period, lock or hold keeps it when the transaction commits.
//   - A [Bucket] reads one view. What it adds to a transaction has conditions on all that it relied on, so the caller
//     plans again after a conflict.
package object
