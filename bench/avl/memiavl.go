//go:build iavl

package avl

import (
	"sync"

	"github.com/crypto-org-chain/cronos/memiavl"
)

func memiavlKinds() []Kind {
	return []Kind{{"memiavl", "github.com/crypto-org-chain/cronos/memiavl", openMemiavl}}
}

// memiavlStore names the only tree in the database.
const memiavlStore = "bench"

type memiavlTree struct {
	mu sync.RWMutex // memiavl allows one writer, and no readers while it writes
	db *memiavl.DB
}

func openMemiavl(dir string) (Tree, error) {
	db, err := memiavl.Load(dir, memiavl.Options{CreateIfMissing: true, InitialStores: []string{memiavlStore}})
	if err != nil {
		return nil, err
	}
	return &memiavlTree{db: db}, nil
}

func (t *memiavlTree) Commit(keys, values [][]byte) error {
	pairs := make([]*memiavl.KVPair, len(keys))
	for i, key := range keys {
		pairs[i] = &memiavl.KVPair{Key: key, Value: values[i]}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.db.ApplyChangeSet(memiavlStore, memiavl.ChangeSet{Pairs: pairs}); err != nil {
		return err
	}
	_, err := t.db.Commit() // computes the root hash
	return err
}

func (t *memiavlTree) Get(key []byte) ([]byte, error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.db.MultiTree.TreeByName(memiavlStore).Get(key), nil // DB.TreeByName would serialize readers
}

func (t *memiavlTree) Close() error { return t.db.Close() }
