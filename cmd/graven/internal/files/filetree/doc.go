// Package filetree copies a tree of files into a vault and back.
//
// A regular file is a key: a prefix followed by the file's path, with the file's bytes as the value.
// Modes, times, links and folders are stored in further keys, in the format of package treemeta.
//
// An import has two steps. [Scan] lists the tree, which gives the total for the progress display and
// tells which files are gone. [Tree.Import] then stores the files, deletes keys, and records the
// metadata last, so that the metadata never describes a file that the vault refused.
//
//	tree, err := filetree.Scan(ctx, "build", filetree.ImportOptions{Prefix: "build/", Metadata: true})
//	if err != nil {
//		return err
//	}
//	defer tree.Close()
//	result, err := tree.Import(ctx, vault)
//
// [Export] writes the keys under a prefix to a folder, in key order.
//
// Invariants:
//
//   - A problem with one file is reported and counted, and the others are still copied. The returned
//     error is for problems that affect all files.
//   - An import deletes a key only if the scan showed that its file is gone.
//   - If a key and the metadata disagree on the type of a path, the one written later counts.
//   - An export trusts neither keys nor metadata. It never follows a link below its folder.
package filetree
