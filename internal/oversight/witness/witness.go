package witness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/util/syncx"
	"graven/internal/wire/tlog"
)

// Options say for whom a witness signs, and as whom.
type Options struct {
	// Logs are the logs whose checkpoints are taken. One may have several keys.
	Logs []proof.PolicyLog
	// Origins is for logs whose origin is not the name of their key. It maps each such origin to
	// the name of the keys in Logs that sign for it.
	Origins map[string]string
	// Name is the witness's own, such as witness.example/w1. Keys with this name are made if there
	// are none; those that are there must have it. Empty: they must be there.
	Name string
	// Keys opens the files of signing keys and makes new ones: OpenKey and SealKey count.
	Keys base.Options
	// Unsigned: there are no keys, and checkpoints are only taken and kept. A mirror wants it so,
	// which signs when it has the records.
	Unsigned bool
	// Logger hears of logs with two histories, and of what is damaged. Nil: nobody does.
	Logger *slog.Logger
}

// Witness cosigns checkpoints. It is safe for concurrent use.
type Witness struct {
	lock      io.Closer
	dir       fsx.Dir
	now       func() time.Time
	log       *slog.Logger
	cosigners []*proof.Cosigner   // fixed; none if it is to sign nothing
	vkeys     []proof.VKey        // fixed: of cosigners
	logs      map[string]*watched // fixed: by origin
	byHash    map[string]*watched // fixed: by the name of their folders
	long      chan struct{}       // has a place for each long body that may be in memory
	metrics   metrics
}

const (
	lockFile   = "lock"
	logsFolder = "logs"
)

// CopiesFolder is what makes a folder that of a mirror. Its keys say more than a witness may.
const CopiesFolder = "copies"

var rules = fsx.Rules{
	{Pattern: logsFolder + "/*", Verbs: fsx.Publish},
	{Pattern: logsFolder + "/*/" + checkpointFile, Verbs: fsx.Replace},
	{Pattern: logsFolder + "/*/" + forkFolder, Verbs: fsx.Publish},
	{Pattern: logsFolder + "/*/" + forkFolder + "/newest.*", Verbs: fsx.Replace},
}

// Open opens the folder of a witness, the host's disk. It is the only one there until Close. What
// is damaged of single logs is said to the logger, and they are refused; all else is an error.
func Open(host base.Host, o Options) (w *Witness, err error) {
	keys, err := KeysByOrigin(o.Logs, o.Origins)
	if err != nil {
		return nil, err
	}
	w = &Witness{
		dir: fsx.NewDir(host.Disk, rules), now: host.Now, log: o.Logger,
		logs: map[string]*watched{}, byHash: map[string]*watched{}, long: make(chan struct{}, longBodies), metrics: newMetrics(),
	}
	if w.log == nil {
		w.log = slog.New(slog.DiscardHandler)
	}
	if w.lock, err = host.Disk.Lock(lockFile, host.Owner); err != nil {
		return nil, err
	}
	if err = w.begin(host, o); err != nil {
		return nil, errors.Join(err, w.lock.Close())
	}
	for origin, keys := range keys {
		hash := tlog.OriginHash(origin)
		w.logs[origin] = &watched{origin: origin, folder: logsFolder + "/" + hash, keys: keys}
		w.byHash[hash] = w.logs[origin]
	}
	w.loadAll()
	return w, nil
}

// loadAll reads what was taken of each log. A disk syncs many files in the time of one.
func (w *Witness) loadAll() {
	const most = 16
	_ = syncx.Each(context.Background(), most, slices.Collect(maps.Values(w.logs)), func(_ context.Context, l *watched) error {
		if err := w.load(l); err != nil {
			_ = w.refuse(l, err)
		}
		return nil // the other logs are served
	})
}

// begin makes or finds the memory, and then the keys. So who has keys and no memory has lost it.
func (w *Witness) begin(host base.Host, o Options) (err error) {
	hasKeys, err := w.dir.Exists(KeysFolder)
	if err != nil {
		return err
	}
	if remembers, err := w.dir.Exists(logsFolder); err != nil {
		return err
	} else if hasKeys && !remembers {
		return fmt.Errorf("%w: %s is missing, and it records what these keys have cosigned; restore its latest version, or start with new keys; if the keys never cosigned anything, create an empty folder", base.ErrDamaged, logsFolder)
	}
	if err := errors.Join(w.dir.MakeFolder(logsFolder), w.dir.Sweep(logsFolder)); err != nil || o.Unsigned {
		return err
	}
	if copies, err := w.dir.Exists(CopiesFolder); err != nil || copies {
		return cmp.Or(err, fmt.Errorf("%w: this folder belongs to a tlog mirror, whose signatures assert that it stores the entries; a witness requires its own folder", base.ErrInvalid))
	}
	if w.cosigners, err = OpenKeys(host.Disk, host.Rand, o.Name, o.Keys); err != nil {
		return err
	}
	for _, c := range w.cosigners {
		w.vkeys = append(w.vkeys, c.Key())
	}
	return nil
}

// VKeys are the verifier keys, which logs and their readers need.
func (w *Witness) VKeys() (texts []string) {
	for _, k := range w.vkeys {
		texts = append(texts, k.String())
	}
	return texts
}

// Newest returns the signed note of a log that was taken last, with the log's signature and that of
// this witness. It is durable. Nil: there is none. It is not to be changed.
func (w *Witness) Newest(origin string) []byte {
	if l := w.logs[origin]; l != nil {
		if last := l.last.Load(); last != nil {
			return last.note
		}
	}
	return nil
}

// Forked is an error that names the logs that have shown two histories, and wraps [base.ErrFork];
// nil: none has. It does so until the evidence was moved away.
func (w *Witness) Forked() error {
	var errs []error
	for _, l := range w.logs {
		if l.forked.Load() {
			errs = append(errs, fmt.Errorf("%w: the log %q has signed two histories; the evidence is in %s/%s", base.ErrFork, l.origin, l.folder, forkFolder))
		}
	}
	slices.SortFunc(errs, func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })
	return errors.Join(errs...)
}

// Close gives the folder back. Nobody may be served any more.
func (w *Witness) Close() error { return w.lock.Close() }
