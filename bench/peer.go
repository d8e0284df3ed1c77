package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"graven/internal/engine/base"
)

// Peer is a store under measurement, open in a directory. The interfaces below say
// what it can do; any number of goroutines may do it at a time. Close ends the store
// cleanly and is called last.
type Peer interface{ Close() error }

// Committer is a peer that takes values under keys.
type Committer interface {
	Peer
	// Commit writes the entries as one transaction and returns when they are
	// durable. At most batchSize entries; the peer may keep the slices.
	Commit(ctx context.Context, entries []Entry) error
}

// Store is a peer that keeps values under keys.
type Store interface {
	Committer
	// Get returns the newest value of a key, or errAbsent.
	Get(ctx context.Context, key []byte) ([]byte, error)
}

var errAbsent = errors.New("the key is absent")

// Finder is a store that can look for a key without reading its value.
type Finder interface {
	Store
	// Find is Get as far as what is known of the key's newest version: its value is
	// named, and not read. It returns nil or errAbsent.
	Find(ctx context.Context, key []byte) error
}

// Prover is a store that proves what it returns.
type Prover interface {
	Store
	// VerifiedGet is Get with a proof, which is made and then checked as a client
	// would who does not trust the store. Only entries from before the last
	// waitReadable may be asked for.
	VerifiedGet(ctx context.Context, key []byte) ([]byte, error)
}

// Guarder is a store whose transactions have preconditions.
type Guarder interface {
	Store
	// CommitAbsent commits one entry, on the condition that its key is absent.
	CommitAbsent(ctx context.Context, e Entry) error
}

// Lister is a store that proves that a list is complete.
type Lister interface {
	Store
	// List returns the first entries, at most limit, whose keys are not before from.
	List(ctx context.Context, from []byte, limit int) ([]Entry, error)
	// ProveList makes the proof that List, asked now, leaves nothing out.
	ProveList(ctx context.Context, from []byte, limit int) (proof []byte, err error)
	// CheckList checks that proof as a client would who asked for a list from there on
	// and was given these entries, values included.
	CheckList(proof, from []byte, entries []Entry) error
}

// Splitter is a store that can be split into ledgers which do not wait for each other.
type Splitter interface {
	Store
	// Split makes n ledgers in the store and returns the Commit of each.
	Split(ctx context.Context, n int) ([]func(context.Context, []Entry) error, error)
}

// Served is a store in processes of its own, one or several that hold it together.
type Served interface {
	Peer
	// Line returns what one client commits entries with, one after the other, in the way that
	// the store has for it, and over a connection of its own. End is called when it has
	// committed all.
	Line(ctx context.Context, ledger int) (commit func(Entry) error, end func() error, err error)
	// Calls returns what single calls are measured with; nil: a line is nothing else.
	Calls() Calls
	// Work is the processor time that each process has taken so far.
	Work() ([]time.Duration, error)
}

// ServedSplitter is a served store that can have many ledgers. Ledger 0 is there from the start.
type ServedSplitter interface {
	Served
	// Grow makes ledgers until there are n.
	Grow(ctx context.Context, n int) error
}

// Relational is a store that speaks SQL, asked over one connection.
type Relational interface {
	Peer
	// Do runs a statement with its parameters $1, $2 and so on, and returns how many rows came back.
	Do(ctx context.Context, text string, args ...any) (rows int, err error)
}

// BulkLoader is a server that speaks PostgreSQL's protocol, asked over one connection.
type BulkLoader interface {
	Peer
	// Answer runs a statement, and returns the values of its first row, separated by spaces.
	Answer(ctx context.Context, text string) (string, error)
	// Copy runs a COPY FROM STDIN.
	Copy(ctx context.Context, text string, rows io.Reader) error
	// PeakMemory is the server's peak resident memory in MB. It is not known of a server whose
	// processes share memory.
	PeakMemory() (mb float64, known bool, err error)
}

// Appender is a peer that takes records without a key.
type Appender interface {
	Peer
	// Append returns when the record is durable, and a signed checkpoint covers it.
	Append(ctx context.Context, record []byte) error
}

// Tuner is a peer whose best settings depend on how many goroutines write at a
// time. Tune is called before they begin, while nobody writes.
type Tuner interface {
	Tune(ctx context.Context, writers int) error
}

// tune tells a peer how many goroutines will write, if it wants to know.
func tune(ctx context.Context, p Peer, writers int) error {
	if t, ok := p.(Tuner); ok {
		return t.Tune(ctx, writers)
	}
	return nil
}

// Indexer is a store that makes entries durable first and readable later.
type Indexer interface {
	// WaitReadable returns when Get finds all that was committed before the call.
	WaitReadable(ctx context.Context) error
}

// waitReadable waits for the index of a peer that has to catch up.
func waitReadable(ctx context.Context, p Peer) error {
	if i, ok := p.(Indexer); ok {
		return i.WaitReadable(ctx)
	}
	return nil
}

// Refuser is a store that refuses commits under load, which are then repeated.
type Refuser interface {
	// Refused is how often that happened since the store was opened.
	Refused() uint64
}

// kind is a peer that can be asked for.
type kind struct {
	name   string
	module string // that is measured; empty: it is of this repository
	able   Peer   // a nil pointer, whose type says what the peer can do
	open   func(ctx context.Context, dir string) (Peer, error)
}

// kindOf learns from the type that open returns what the peer can do.
func kindOf[P Peer](name, module string, open func(ctx context.Context, dir string) (P, error)) kind {
	var able P
	return kind{name, module, able, func(ctx context.Context, dir string) (Peer, error) {
		p, err := open(ctx, dir)
		if err != nil {
			return nil, err // and not p, an interface that holds a nil pointer
		}
		return p, nil
	}}
}

// can says whether a peer is a T: one of the interfaces above, or a type.
func can[T any](p Peer) bool {
	_, ok := p.(T)
	return ok
}

// kinds are all peers, in the order of the table. Each open function opens the store
// in a directory, or makes it there if that is missing.
func kinds() []kind {
	return slices.Concat([]kind{
		kindOf("graven", "", openGraven(withBudget())),
		kindOf("graven-plain", "", openGraven(base.Options{})),
		kindOf("graven-encrypted", "", openEncrypted(0)),
		kindOf("graven-subjects", "", openEncrypted(1000)),
		kindOf("graven-envelope", "", openEnvelope(0)),
		kindOf("graven-image", "", openEnvelope(1<<30)),
		kindOf("graven-server", "", openGravenServer),
		kindOf("graven-client", "", openGravenVerifying),
		kindOf("graven-node", "", openGravenNode),
		kindOf("graven-cluster", "", openGravenNodes(3, false)),
		kindOf("graven-follower", "", openGravenNodes(3, true)),
		kindOf("graven-join", "", openGravenJoin),
		kindOf("immudb", "github.com/codenotary/immudb", openImmudb),
		kindOf("tessera", "github.com/transparency-dev/tessera", openTessera),
		kindOf("bbolt", "go.etcd.io/bbolt", openBolt),
		kindOf("pebble", "github.com/cockroachdb/pebble/v2", openPebble),
		kindOf("raw", "", openRaw),
		kindOf("graven-sql", "", openGravenSQL),
		kindOf("graven-sql-node", "", openGravenSQLNode),
		kindOf("postgres", "", openPostgres),
		kindOf("graven-ingest", "", openIngest),
		kindOf("graven-events", "", openGravenEvents),
		kindOf("postgres-events", "", openPostgresEvents),
		kindOf("graven-s3", "", openS3(gravenS3)),
		kindOf("minio", "", openS3(minio)),
		kindOf("versitygw", "", openS3(versitygw)),
	}, rivalServers(), avlKinds())
}

// allPeers are the names of all kinds.
func allPeers() (names []string) {
	for _, k := range kinds() {
		names = append(names, k.name)
	}
	return names
}

// kindNamed finds a kind; the name must be one of allPeers.
func kindNamed(name string) kind {
	all := kinds()
	return all[slices.IndexFunc(all, func(k kind) bool { return k.name == name })]
}

// diskBytes is what the files below dir occupy: blocks of the file system, not
// lengths, so that reserved room counts and holes do not. A file with several hard links counts once.
func diskBytes(dir string) (int64, error) {
	var sum int64
	seen := map[uint64]bool{} // by inode
	err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		stat, ok := info.Sys().(*syscall.Stat_t)
		if !ok {
			return fmt.Errorf("%s: this system does not tell blocks", d.Name())
		}
		if !seen[stat.Ino] {
			seen[stat.Ino] = true
			sum += stat.Blocks * 512 // the unit of st_blocks, see stat(2)
		}
		return nil
	})
	return sum, err
}
