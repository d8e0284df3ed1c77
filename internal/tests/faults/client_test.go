package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/local"
	"graven/internal/maintenance/check"
)

// lifeEnv holds the folder of a store, in a process that lives only to be ended.
const lifeEnv = "GRAVEN_FAULTS_LIFE"

// life is a command that starts this test once more, as a process that works on the store
// in dir. What it was told of its commits it writes to its standard output at once; that
// is what the client keeps, whatever happens to the process.
func life(t *testing.T, dir string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), lifeEnv+"="+dir)
	return cmd
}

// begun is the first line of each life.
const begun = "begun"

// receipt is what a client keeps of a commit.
type receipt struct {
	key       string
	seq, size uint64
	root      string
}

func (r receipt) String() string { return fmt.Sprintf("%s %d %d %s\n", r.key, r.seq, r.size, r.root) }

// told reads what a life has written.
func told(text string) (all []receipt, err error) {
	for text != "" {
		line, rest, _ := strings.Cut(text, "\n")
		var r receipt
		if _, err := fmt.Sscan(line, &r.key, &r.seq, &r.size, &r.root); err == nil && r.String() == line+"\n" {
			all = append(all, r)
		} else if line != begun {
			return nil, fmt.Errorf("the process says: %s", text)
		}
		text = rest
	}
	return all, nil
}

// valueOf is the value of a key: some are so long that they are stored in chunks.
func valueOf(key string) []byte {
	if strings.HasPrefix(key, "long") {
		return bytes.Repeat([]byte(key), 300_000/len(key))
	}
	return []byte("value of " + key)
}

// open opens the store in dir, or makes it.
func open(dir string, o base.Options) (*store.Store, *vault.Vault, error) {
	ctx := context.Background()
	o.LockWait = time.Minute // whoever was killed may still be on the way out
	store, err := local.Open(ctx, dir, o)
	if errors.Is(err, base.ErrNoStore) {
		store, err = local.Create(ctx, dir, base.CreateOptions{}, o)
	}
	if err != nil {
		return nil, nil, err
	}
	v, err := store.Vault(ctx, "main")
	if errors.Is(err, base.ErrNoVault) {
		v, err = store.CreateVault(ctx, base.CreateOptions{})
	}
	if err != nil {
		return nil, nil, errors.Join(err, store.Close())
	}
	return store, v, nil
}

// commit puts a key and tells the client.
func commit(v *vault.Vault, key string, tell func(receipt)) error {
	ctx := context.Background()
	content, err := v.Stage(ctx, bytes.NewReader(valueOf(key)))
	if err != nil {
		return err
	}
	tx := &vault.Tx{Actor: "client"}
	tx.Put([]byte(key), content, vault.PutOptions{})
	r, err := v.Commit(ctx, tx)
	if err == nil {
		tell(receipt{key, r.Seq, r.Size, r.Root.String()})
	}
	return err
}

// say is how a life tells its client.
func say(r receipt) { _, _ = os.Stdout.WriteString(r.String()) }

// shortLife makes a store or opens it, closes and opens it, puts a short value and a chunked
// one, and closes it.
func shortLife(dir string, tell func(receipt)) error {
	for _, kinds := range [][]string{nil, {"short", "long"}} {
		store, v, err := open(dir, base.Options{ScrubPeriod: -1})
		if err != nil {
			return err
		}
		for _, kind := range kinds {
			if err := commit(v, fmt.Sprint(kind, "-", v.View().Size()), tell); err != nil {
				return errors.Join(err, store.Close())
			}
		}
		if err := store.Close(); err != nil {
			return err
		}
	}
	return nil
}

// writeOn commits from several goroutines, with snapshots and published checkpoints
// between, until the process is ended or something fails.
func writeOn(dir string) error {
	fmt.Println(begun)
	_, v, err := open(dir, base.Options{PublishEvery: 10 * time.Millisecond, SnapshotCommits: 100, SnapshotKeep: 1})
	if err != nil {
		return err
	}
	var last atomic.Uint64
	last.Store(v.View().Size())
	failed := make(chan error)
	for range 4 {
		go func() {
			var err error
			for err == nil {
				n := last.Add(1)
				key := fmt.Sprint("key-", n)
				if n%50 == 0 {
					key = fmt.Sprint("long-", n)
				}
				err = commit(v, key, say)
			}
			failed <- err
		}()
	}
	return <-failed
}

// errLost: the store does not have what it has acknowledged.
var errLost = errors.New("lost")

// intact opens the store in dir after a fault and holds it against all receipts: record,
// value, and the root of the log at its size. The store must be whole, and take a commit.
func intact(dir string, receipts []receipt) (err error) {
	ctx := context.Background()
	store, v, err := open(dir, base.Options{SnapshotCommits: -1, SnapshotEvery: -1, ScrubPeriod: -1})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	view := v.View()
	var tree merkle.Tree
	roots := []string{""}
	for seq := range view.Size() {
		line, err := view.Record(seq)
		if err != nil {
			return err
		}
		tree.Append(merkle.LeafHash(line))
		roots = append(roots, tree.Root().String())
	}
	for _, r := range receipts {
		if r.size >= uint64(len(roots)) || roots[r.size] != r.root {
			return fmt.Errorf("%w: %v of %d records", errLost, r, view.Size())
		}
		e, err := view.Get([]byte(r.key))
		if err != nil || e.Seq != r.seq {
			return fmt.Errorf("%w: %v found in record %d, %v", errLost, r, e.Seq, err)
		}
		var got bytes.Buffer
		value, err := view.Value(e)
		if err == nil {
			_, err = value.WriteTo(&got)
		}
		if err != nil || !bytes.Equal(got.Bytes(), valueOf(r.key)) {
			return fmt.Errorf("%w: %v has a value of %d bytes, %v", errLost, r, got.Len(), err)
		}
	}
	report, err := check.Run(ctx, store, "main", check.Options{})
	if err != nil || report.Damaged() {
		return fmt.Errorf("check: %v, %+v", err, report)
	}
	tx := &vault.Tx{Actor: "client"}
	tx.Put([]byte("after the fault"), vault.Bytes(nil), vault.PutOptions{})
	_, err = v.Commit(ctx, tx)
	return err
}
