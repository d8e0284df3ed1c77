package s3

import (
	"io"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/server/reads"
)

// Action is what a caller asks to do in a bucket.
type Action int

// The actions.
const (
	Look     Action = iota // learn that the bucket exists, and how it is configured
	Read                   // read and list objects
	Write                  // put and delete objects
	Manage                 // configure the bucket, and change the locks and holds of any version
	Override               // bypass governance mode, together with Manage
)

// Caller is the authenticated sender of one request. The server implements it with its access check, its limits and its
// read ledger.
type Caller interface {
	// Open returns a vault and the caller's name in its records, if the caller may do something to the keys with a
	// prefix. A nil prefix means the whole vault.
	Open(bucket string, a Action, prefix []byte) (v *vault.Vault, actor string, err error)
	// Commit commits a transaction. After a condition has failed, the error matches [base.ErrConflict].
	Commit(v *vault.Vault, tx *vault.Tx) (*vault.Receipt, error)
	// Show records what the answer to the last Open with [Read] will show. It precedes the answer.
	Show(e reads.Event, items *reads.Items) error
	// Value opens the plaintext of a version.
	Value(v *vault.Vault, e ledger.Entry) (Value, error)
	// Reserve counts memory against the server's limit, until the request ends.
	Reserve(bytes int64) error
	// Buckets returns the vaults in which the caller has a grant.
	Buckets() ([]*vault.Vault, error)
	// CreateBucket creates a vault. The error is [base.ErrVaultExists] if the caller has a grant in one of that name.
	CreateBucket(name string) (*vault.Vault, error)
}

// Value is an open value. One goroutine at a time may read it.
type Value interface {
	io.ReaderAt
	io.Closer
	// Expect announces that a range will be read in order, which makes that faster.
	Expect(off, size int64)
}
