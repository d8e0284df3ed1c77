// Package avl adapts two authenticated AVL+ trees of the Cosmos ecosystem to the benchmark.
//
// Their dependencies are large, so they are built only on request. The tag iavl adds memiavl,
// and with cgo also IAVL v2. Neither tree syncs a commit to disk.
package avl

// Tree is an open store. It is safe for concurrent use.
type Tree interface {
	// Commit sets keys[i] to values[i], computes the root hash and saves a version. The
	// tree keeps the keys and values.
	Commit(keys, values [][]byte) error
	// Get returns the newest value of a key, or nil if the key is absent.
	Get(key []byte) ([]byte, error)
	// Close saves what a later open needs. It is called last.
	Close() error
}

// Kind is a tree that this program was built with.
type Kind struct {
	Name   string
	Module string                         // the Go module that is measured
	Open   func(dir string) (Tree, error) // creates the store if it is missing
}

// Kinds returns the trees that the build tags select.
func Kinds() []Kind { return append(memiavlKinds(), v2Kinds()...) }
