// Package state is the authenticated map from stored key to its newest
// version: what the state root of every commit stands for.
//
// # Model
//
// A stored key is a space byte followed by the user's key. Each of the 256
// spaces that has keys is one AVL+ tree in byte order: data in the leaves,
// routing keys in the inner nodes. The state root is a hash over one line of
// text per space.
//
//	state root = SHA-256("graven/state/v1\n", line of 00, …, line of ff)
//	                                 │
//	    6b <hash> <live> <height>  ──┘         a SpaceLine
//	           │
//	         inner "kb"                        search: key < "kb" goes left
//	        /          \
//	    inner "kab"    leaf kbc
//	    /       \
//	 leaf kaa  leaf kab
//
// A [Leaf] says which version of a key is the newest: the digest of its op
// line, its seq, its number, the seq of version 1, and whether it is live or a
// deletion. Leaves are never removed, so the log alone fixes the shape.
//
// A [Map] is one version of all trees. An [Edit] makes the next version out of
// a group of updates: it copies the pages on the way to a change, and nothing
// else. A [Proof] is the path from a space's root to the leaf that the search
// for a key ends at. It shows that the leaf is the key's newest version, or, if
// the leaf has another key, that the key has none.
//
// A [Partial] is as much of a Map as updates of some keys need. Somebody who has no room for
// the whole Map, and knows its root, opens it, makes the same updates with an Edit as the
// owner does, and so comes to the next root by himself.
//
// # Pages
//
// The trees are cut into bands of heights, and a page holds what is connected of one
// band: 5 to 8 leaves, or links to up to 16 pages below. A page is a string of bytes
// that never changes, so the garbage collector has one object to mark for about six
// keys. A link leads to a page that is held in memory, or to one that is filed.
//
//	        page (made by the Edit)
//	       /          |            \
//	filed: offset   held, shared   held (made by the Edit)
//	4711 of file 3  with the Map
//	                before
//
// An Edit opens the nodes on the ways to its keys into a scratch that is used again,
// and makes its updates there. At its end it hashes the changed nodes level by level,
// and packs them into new pages, on all cores. [Edit.Fetch] opens the ways to many keys
// in key order, and reads and hashes their pages in batches.
//
// [Map.Write] writes the pages that are held, and [Map.Weight] says how much they are.
// [Open] opens a Map on what was written, and reads nothing. What is asked of such a
// Map reads the pages on its way, through a [Cache]. Pages change nothing about roots,
// shapes and proofs.
//
//	root, moves, err := m.Write(file, state.Again{From: state.NoFile})   // file: a PageWriter
//	m2, err := state.Open(root, files, cache)      // files: a Source
//	newer = moves.Rebase(newer, m2)                // newer: made from m meanwhile
//
// # Invariants
//
//   - A page that a Map can reach never changes. Any number of goroutines may
//     read a Map while Edits of it are under way.
//   - A link has the hash, live count and height of its page's root, and a page
//     that is read is compared with it.
//   - A link leads to a lower band. Only a [Partial] has others, for what it lacks.
//   - Heights of siblings differ by at most 1; a node's live count is the sum
//     of its children's.
//   - A routing key is the shortest prefix of the first key on its right that
//     is greater than the last key on its left.
//   - Root and shape depend on the order of updates, not on how they are cut
//     into Edits.
//   - Every parser accepts one form only: what parses encodes to the same bytes.
//   - A verifier computes every direction itself, takes at most [MaxHeight]
//     steps, and allocates nothing by numbers it is given.
//
// # Cost
//
// A key of 32 bytes takes about 150 bytes of memory, and 78 in a file. An
// update or insert hashes the nodes on its way, of which a group shares the
// upper ones. The path of a proof among a million keys takes at most 925 bytes as
// measured, and less than 1,150 as tested. An update of a random key in a large
// map takes about 2,000 bytes of memory until the next Write.
//
// # Example
//
//	var m state.Map
//	e := m.Edit()
//	if err := e.Put(state.Leaf{Key: key, Digest: digest, Seq: 7, N: 1, Created: 7, Live: true}); err != nil {
//		return err
//	}
//	m = e.Map()
//	p, err := m.Prove(key)
//	res, err := p.Verify(key, m.Root())
//	// res.Present, res.Leaf.Seq == 7
//
// The tree is the one of Reyzin, Meshkov, Chepurnoy and Ivanov, "Improving
// authenticated dynamic dictionaries" (2017), with counts and without removal.
package state
