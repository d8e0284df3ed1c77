package valueindex

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/segment"
	"graven/internal/util/cache"
)

// Folder is where the files of the value index are stored, relative to the vault's folder.
const Folder = "valueindex"

var valueKind = &kind{folder: Folder, table: "values/1", newRows: newValueRows}

const (
	segmentVersion = 3
	fanout         = 16
	maxLevel       = 9
	cacheBytes     = 1 << 20 // for the pages of one open file
)

// Index is the files of one kind in one vault. It holds no open files, and is safe for concurrent use.
type Index struct {
	*kind
	dir     fsx.Dir // the vault's folder
	genesis *record.Genesis

	// damaged maps the address of a file to the error that a reader met in it. The next update replaces the file.
	damaged sync.Map
	// covered is how many records the last update left covered, plus one. Zero makes the next update list the folder.
	covered atomic.Uint64

	writing sync.Mutex // held while files are changed; guards what follows
	failed  uint64     // Job.To of the last update, if it failed
	left    []part     // the files that the last update left, if it did not fail
	closed  bool
}

// New returns the value index of the vault in dir. It reads nothing yet.
func New(dir fsx.Dir, g *record.Genesis) *Index { return &Index{kind: valueKind, dir: dir, genesis: g} }

// Close waits for an update in progress. Later updates do nothing, since another process may own the files by then.
func (x *Index) Close() {
	x.writing.Lock()
	defer x.writing.Unlock()
	x.closed = true
}

// address names the file of the runs [start, end).
type address struct{ level, number uint64 }

func (a address) start() uint64 { return a.number << (4 * a.level) }
func (a address) end() uint64   { return (a.number + 1) << (4 * a.level) }

func (k *kind) name(a address) string {
	return fmt.Sprintf("%s/%d-%08d.seg", k.folder, a.level, a.number)
}

func (k *kind) parseName(name string) (a address, ok bool) {
	_, err := fmt.Sscanf(name, k.folder+"/%1d-%8d.seg", &a.level, &a.number)
	return a, err == nil && k.name(a) == name
}

// list returns the files by their first run, and the widest first. Other names are ignored.
func (x *Index) list() ([]address, error) {
	entries, err := x.dir.ReadDir(x.folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var all []address
	for _, e := range entries {
		if a, ok := x.parseName(x.folder + "/" + e.Name); ok {
			all = append(all, a)
		}
	}
	slices.SortFunc(all, func(a, b address) int {
		return cmp.Or(cmp.Compare(a.start(), b.start()), cmp.Compare(b.level, a.level))
	})
	return all, nil
}

// Names returns the names of all files, relative to the vault's folder, sorted.
func (x *Index) Names() (names []string, err error) {
	all, err := x.list()
	for _, a := range all {
		names = append(names, x.name(a))
	}
	slices.Sort(names)
	return names, err
}

// Runs returns how many runs have files without a gap, judging by their names alone.
func (x *Index) Runs() (runs uint64) {
	all, _ := x.list() // a folder that cannot be listed covers nothing
	for _, a := range all {
		if a.start() == runs {
			runs = a.end()
		}
	}
	return runs
}

// part is what the header and the footer of a file say.
type part struct {
	address
	segment.Header
	summary Summary
}

// file is an open file.
type file struct {
	part
	rows   *segment.Reader
	handle fsx.File
}

func (f *file) close() { _ = f.handle.Close() } // it was only read

// open opens a file. through may wrap its reads, or be nil.
func (x *Index) open(a address, through func(segment.File) segment.File) (*file, error) {
	handle, err := x.dir.Open(x.name(a))
	if err != nil {
		return nil, err
	}
	var from segment.File = handle
	if through != nil {
		from = through(handle)
	}
	r, err := segment.Open(from, x.name(a), x.header(a), 0, cache.NewPages(cacheBytes))
	if err != nil {
		return nil, errors.Join(err, handle.Close())
	}
	s := r.Summary()
	return &file{part{a, r.Header(), Summary{Encrypted: s.Txs, Largest: s.Versions}}, r, handle}, nil
}

func (x *Index) header(a address) segment.Header {
	return segment.Header{Version: segmentVersion, Vault: x.genesis.Vault, Table: x.table, Level: a.level, Number: a.number}
}

// errOtherLog means that a file is intact, but was made from a history that this log does not have.
var errOtherLog = errors.New("the file does not belong to this log")

// unusable reports whether an error is about a file's content, and not about the disk.
func unusable(err error) bool {
	for _, kind := range []error{segment.ErrDamaged, segment.ErrForeign, segment.ErrVersion, fsx.ErrNotRegular, errOtherLog} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return false
}

// survey is what the folder holds for a log.
type survey struct {
	parts    []part            // the files to use, in order and without overlaps; there may be gaps
	needless []address         // files within others, and those that end after the log
	refused  map[address]error // the other files, and why they cannot be used
}

// survey reads the header of every file. A merge may remove files meanwhile, and then the folder is listed again.
func (x *Index) survey(log Log) (survey, error) {
	for tries := 1; ; tries++ {
		all, err := x.list()
		if err != nil {
			return survey{}, err
		}
		s, vanished := x.surveyOf(log, all)
		if !vanished || tries == maxRelists {
			return s, nil
		}
	}
}

// maxRelists bounds how often a reader lists the folder because a file has vanished.
const maxRelists = 4

func (x *Index) surveyOf(log Log, all []address) (s survey, vanished bool) {
	s.refused = map[address]error{}
	// From the newest to the oldest: each file that belongs to the log vouches for the commit line before its first
	// record. So an intact index costs one read of the log.
	known := map[uint64]merkle.Hash{}
	var own []part
	for _, a := range slices.Backward(all) {
		p, err := x.describe(a)
		if commit, ok := known[p.To]; err == nil && p.To <= log.Size() && (!ok || commit != p.Commit) {
			err = belongs(log, p)
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
			vanished = true
		case err != nil:
			s.refused[a] = err
		case p.To > log.Size():
			s.needless = append(s.needless, a)
		default:
			known[p.From] = p.Before
			own = append(own, p)
		}
	}
	for _, p := range slices.Backward(own) {
		if n := len(s.parts); n > 0 && (p.start() < s.parts[n-1].end() || p.From < s.parts[n-1].To) {
			s.needless = append(s.needless, p.address)
		} else {
			s.parts = append(s.parts, p)
		}
	}
	return s, vanished
}

func (x *Index) describe(a address) (part, error) {
	if err, is := x.damaged.Load(a); is {
		return part{}, err.(error)
	}
	f, err := x.open(a, nil)
	if err != nil {
		return part{}, err
	}
	f.close()
	return f.part, nil
}

// belongs checks that the log has the commit line that a file ends with. That line binds all records before it.
func belongs(log Log, p part) error {
	line, err := log.Record(p.To - 1)
	if err == nil && merkle.LeafHash(line) != p.Commit {
		err = fmt.Errorf("%w: it expects leaf hash %v for record %d, but the log has %v", errOtherLog, p.Commit, p.To-1, merkle.LeafHash(line))
	}
	return err
}

// condemn keeps readers from using a file, and has the next update replace it.
func (x *Index) condemn(a address, why error) {
	x.damaged.Store(a, why)
	x.covered.Store(0)
}

// HasDamage reports whether a reader has met a damaged file that no update has replaced yet.
func (x *Index) HasDamage() bool {
	for range x.damaged.Range {
		return true
	}
	return false
}
