//go:build iavl && cgo

package avl

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"github.com/cosmos/iavl/v2"
)

func v2Kinds() []Kind { return []Kind{{"iavl-v2", "github.com/cosmos/iavl/v2", openV2}} }

type v2Tree struct {
	mu          sync.Mutex // reads also change the tree, and share one SQLite connection
	tree        *iavl.Tree
	version     int64
	versionFile string // IAVL v2 expects its caller to remember the newest version
}

func openV2(dir string) (Tree, error) {
	pool := iavl.NewNodePool()
	db, err := iavl.NewSqliteDb(pool, iavl.SqliteDbOptions{Path: dir})
	if err != nil {
		return nil, err
	}
	t := &v2Tree{tree: iavl.NewTree(db, pool, iavl.DefaultTreeOptions()), versionFile: filepath.Join(dir, "version")}
	if err := t.load(); err != nil {
		return nil, errors.Join(err, t.tree.Close())
	}
	return t, nil
}

// load loads the version that the last Close saved, if there is one.
func (t *v2Tree) load() error {
	text, err := os.ReadFile(t.versionFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if t.version, err = strconv.ParseInt(string(text), 10, 64); err != nil {
		return fmt.Errorf("%s: %w", t.versionFile, err)
	}
	return t.tree.LoadVersion(t.version)
}

func (t *v2Tree) Commit(keys, values [][]byte) (err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, key := range keys {
		if _, err := t.tree.Set(key, values[i]); err != nil {
			return err
		}
	}
	_, t.version, err = t.tree.SaveVersion() // computes the root hash
	return err
}

func (t *v2Tree) Get(key []byte) ([]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.tree.Get(key)
}

func (t *v2Tree) Close() error {
	if err := t.tree.Close(); err != nil || t.version == 0 {
		return err
	}
	return os.WriteFile(t.versionFile, strconv.AppendInt(nil, t.version, 10), 0o644)
}
