package sql

import (
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/sql/tables"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

// heldDisk calls hold once, before the next sync of the WAL.
type heldDisk struct {
	fsx.Disk
	hold atomic.Pointer[func()]
}

type heldFile struct {
	fsx.File
	disk *heldDisk
}

func (d *heldDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	if err == nil && strings.Contains(name, "wal") {
		f = heldFile{f, d}
	}
	return f, err
}

func (f heldFile) Sync() error {
	if hold := f.disk.hold.Swap(nil); hold != nil {
		(*hold)()
	}
	return f.File.Sync()
}

// commitTogether commits the first transaction, and queues the others in order while it syncs.
func (d *heldDisk) commitTogether(f *retentiontest.Fixture, txs []*vault.Tx) []uint64 {
	seqs := make([]uint64, len(txs))
	commit := func(i int) {
		if receipt, err := f.Vault.Commit(f.T.Context(), txs[i]); err != nil {
			f.T.Error(err)
		} else {
			seqs[i] = receipt.Seq
		}
	}
	var others sync.WaitGroup
	d.hold.Store(new(func() {
		for i := 1; i < len(txs); i++ {
			queued := make(chan struct{})
			txs[i].Queued = sync.OnceFunc(func() { close(queued) })
			others.Go(func() { defer txs[i].Queued(); commit(i) })
			<-queued
		}
	}))
	commit(0)
	others.Wait()
	return seqs
}

// regrouped returns a database with the same SQL transactions. Of each size of them, all but the first share a commit.
// at maps the numbers of their records in k to those in the copy.
func (k *kit) regrouped(size int) (copied *kit, at map[uint64]uint64) {
	f := retentiontest.New(k.t, base.Options{})
	f.Class("customers", "0s", retention.Governance, true)
	disk := &heldDisk{Disk: f.Disk}
	f.Disk = disk
	f.Reopen()
	f.Put("k", []byte("v"), "customers", "someone") // this creates the data key

	w := k.vault.View()
	var txs []*vault.Tx
	var seqs []uint64
	for seq := range w.Size() {
		rec, _, err := recordAt(tables.Stored(w), seq)
		f.Must(err)
		if rec.Kind != record.KindTx {
			continue
		}
		ops, err := w.Ops(seq)
		if f.Must(err); ops[0].Space != record.SpaceSQL {
			continue
		}
		tx := &vault.Tx{Actor: rec.Body.(*record.Tx).Actor}
		tx.In(record.SpaceSQL)
		for _, op := range ops {
			switch op.Kind {
			case record.OpDelete:
				tx.Delete(op.Key, vault.DeleteOptions{})
			case record.OpPut:
				value, err := w.ValueOf(&op)
				f.Must(err)
				text, err := value.Bytes()
				f.Must(err)
				content := vault.Bytes(text)
				if op.Enc != "" {
					content = content.Encrypted("customers", "someone")
				}
				tx.Put(op.Key, content, vault.PutOptions{})
			}
		}
		txs, seqs = append(txs, tx), append(seqs, seq)
	}
	at = map[uint64]uint64{}
	for group := range slices.Chunk(txs, size) {
		for _, seq := range disk.commitTogether(f, group) {
			at[seqs[0]], seqs = seq, seqs[1:]
		}
	}
	copied = &kit{t: k.t, vault: f.Vault}
	db, err := Open(Vault{copied.vault}, Options{Rand: rand.Reader, Now: time.Now})
	f.Must(err)
	copied.db = db
	copied.Session = copied.session("auditor")
	return copied, at
}
