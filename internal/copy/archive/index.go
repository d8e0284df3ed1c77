package archive

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
	"graven/internal/format/record"
)

// Names in the folder of a vault.
const (
	indexFolder  = "index/"
	pieceFolder  = "pieces/"
	sealedFolder = "blocks/sealed/"
	stubFolder   = "blocks/disposed/"
	lostFolder   = "blocks/evicted/"
	openFolder   = "blocks/open/"
	manifestFile = "backup.txt"
	noteFile     = "checkpoint"
	joinFile     = "join.sh"
)

const (
	indexMagic = "graven-archive "
	// indexVersion is the version that is written. [readIndex] also reads the earlier ones.
	indexVersion = 4
	maxIndex     = 1 << 30 // bytes
	maxLayers    = 4 << 30 // bytes of all layers of an index
)

// ErrIndex means that a vault has indexes in the archive, but that none is intact.
var ErrIndex = fmt.Errorf("%w: no index of the archive is intact", base.ErrDamaged)

// index is one backup of a vault. Its keys are relative to the vault's folder, so an archive can be copied elsewhere.
type index struct {
	Name       string                     `json:"name"`  // of the vault in its store
	Vault      string                     `json:"vault"` // its id
	Size       uint64                     `json:"size"`
	Generation uint64                     `json:"generation"` // counts the indexes of the vault
	Surveyed   time.Time                  `json:"surveyed"`   // when Keeps was last computed from the whole log
	Manifest   string                     `json:"manifest"`
	Keeps      map[string]backupwire.Keep `json:"keeps,omitempty"`
	Files      []file                     `json:"files"`
	// Floor is that of this index's own object, which then has a hold.
	Floor   time.Time `json:"floor,omitzero"`
	Release []Object  `json:"release,omitempty"` // holds to release once this index is stored

	// The remaining fields need version 4. Version 3 is never used, because the vectors have it as their unknown version.

	Layers   []file            `json:"layers,omitempty"`   // from the oldest to the newest
	Missing  map[string]string `json:"missing,omitempty"`  // the blocks of which the backup has no intact copy, with their groups
	Spare    []file            `json:"spare,omitempty"`    // see [pass.keepSpares]
	Complete string            `json:"complete,omitempty"` // if blocks are missing, the key of the last index that missed none

	entries map[string]entry // of the layers; nil if those were not read
}

// file is a file of the backup folder.
type file struct {
	Name   string `json:"name"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	Group  string `json:"group,omitempty"`
	Was    string `json:"was,omitempty"`   // of a stub: the name of its block while that was open
	State  []byte `json:"state,omitempty"` // of SHA-256 after its bytes; set only for a file that grows
	Parts  []part `json:"parts"`           // in order; together they are the file
}

func (f *file) clone() file {
	c := *f
	c.Parts = slices.Clone(f.Parts)
	return c
}

// isDisplaced reports whether a file is stored as a piece because the bucket has refused its own key.
func (f *file) isDisplaced() bool {
	return f.State == nil && !isBlock(f.Name) && f.Parts[0].Key != f.Name
}

// part is an object that holds a file or a piece of one.
type part struct {
	Object
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
	Lock   Lock   `json:"lock,omitzero"` // as far as the archive has set it
	// Floor is the date of the lock in governance mode that must follow the present one in compliance mode. It needs version 2.
	Floor time.Time `json:"floor,omitzero"`
}

func sealedName(hash string) string { return sealedFolder + hash[:2] + "/" + hash + ".blk" }

func pieceName(name string, from, to int64) string {
	return fmt.Sprintf("%s%s/%020d-%020d", pieceFolder, name, from, to)
}

// isFinal reports whether a key's object never changes, and is in all later backups unless it is disposed of.
func isFinal(key string) bool {
	return strings.HasPrefix(key, "log/") || strings.HasPrefix(key, sealedFolder) || strings.HasPrefix(key, stubFolder)
}

// isBlock reports whether a file holds values. A backup goes on without such a file.
func isBlock(name string) bool {
	return strings.HasPrefix(name, sealedFolder) || strings.HasPrefix(name, openFolder) || strings.HasPrefix(name, lostFolder)
}

var indexKey = regexp.MustCompile(`^index/\d{20}-\d{20}\.txt$`)

func (x *index) key() string {
	return fmt.Sprintf("%s%020d-%020d.txt", indexFolder, x.Size, x.Generation)
}

func (x *index) file(name string) *file {
	if x == nil {
		return nil
	}
	i, found := slices.BinarySearchFunc(x.Files, name, func(f file, name string) int { return strings.Compare(f.Name, name) })
	if !found {
		return nil
	}
	return &x.Files[i]
}

func (x *index) sortFiles() {
	slices.SortFunc(x.Files, func(a, b file) int { return strings.Compare(a.Name, b.Name) })
}

// all returns the files, the spare copies and the layers. They share their parts with the index.
func (x *index) all() []file {
	if x == nil {
		return nil
	}
	return slices.Concat(x.Files, x.Spare, x.Layers)
}

// objects returns the parts of all files.
func (x *index) objects() map[Object]*part {
	all := map[Object]*part{}
	for _, f := range x.all() {
		for j := range f.Parts {
			p := &f.Parts[j]
			all[p.Object] = p
		}
	}
	return all
}

func (x *index) hasFloors() bool {
	return x != nil && (!x.Floor.IsZero() || slices.ContainsFunc(x.all(), func(f file) bool {
		return slices.ContainsFunc(f.Parts, func(p part) bool { return !p.Floor.IsZero() })
	}))
}

func (x *index) text() ([]byte, error) {
	public := *x
	public.Files = slices.Clone(x.Files)
	if len(x.Layers) > 0 {
		public.Manifest, public.Keeps = bareManifest(x.Manifest), nil
		public.Files = slices.DeleteFunc(public.Files, func(f file) bool { return f.Name != manifestFile })
	}
	for i := range public.Files {
		public.Files[i].dropTail()
	}
	body, err := json.Marshal(&public)
	if err != nil {
		return nil, err
	}
	body = append(body, '\n')
	text := append(fmt.Appendf(nil, "%s%d %x\n", indexMagic, indexVersion, sha256.Sum256(body)), body...)
	if len(text) > maxIndex {
		return nil, fmt.Errorf("%w: the index of the archive would have %d bytes, but can have at most %d", base.ErrUnsupported, len(text), maxIndex)
	}
	return text, nil
}

var indexHead = regexp.MustCompile(`^` + indexMagic + `(\d{1,9}) ([0-9a-f]{64})\n$`)

// readIndex reads what [index.text] writes. The error is [base.ErrDamaged], [base.ErrUnsupported] or one of r.
func readIndex(r io.Reader) (*index, error) {
	in := bufio.NewReader(io.LimitReader(r, maxIndex))
	line, err := in.ReadSlice('\n')
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, bufio.ErrBufferFull) {
		return nil, err
	}
	head := indexHead.FindStringSubmatch(string(line))
	if head == nil {
		return nil, fmt.Errorf("%w: it does not begin with %q, a version and a hash", base.ErrDamaged, indexMagic)
	}
	body, err := io.ReadAll(in)
	if err != nil {
		return nil, err
	}
	if got := record.IDOf(body).Hex(); got != head[2] {
		return nil, fmt.Errorf("%w: it has SHA-256 %s, but its first line says %s", base.ErrDamaged, got, head[2])
	}
	if !slices.Contains([]string{"1", "2", "4"}, head[1]) {
		return nil, fmt.Errorf("%w: it has version %s, but this program supports only versions 1, 2 and 4", base.ErrUnsupported, head[1])
	}
	x := &index{}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err = decoder.Decode(x); err == nil {
		err = x.check()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %.300s", base.ErrDamaged, err.Error())
	}
	return x, nil
}

// check refuses an index whose parts do not make up its files, or that names keys outside the vault's folder.
func (x *index) check() error {
	if err := base.CheckName(x.Name); err != nil {
		return err
	}
	if x.Complete != "" && !indexKey.MatchString(x.Complete) {
		return fmt.Errorf("%q is not the key of an index", x.Complete)
	}
	left := int64(maxLayers)
	for i, f := range x.all() {
		valid := isOwn(f.Name) && (i == 0 || i >= len(x.Files) || x.Files[i-1].Name < f.Name)
		if i >= len(x.Files)+len(x.Spare) {
			valid, left = layerKey.MatchString(f.Name) && len(f.Parts) == 1 && f.Size <= left, left-f.Size
		}
		if !valid {
			return fmt.Errorf("the file %q is not valid, or out of order", f.Name)
		}
		at := int64(0)
		for _, p := range f.Parts {
			whole := len(f.Parts) == 1 && p.Key == f.Name
			if p.Size < 0 || p.Size > f.Size-at || !whole && p.Key != pieceName(f.Name, at, at+p.Size) {
				return fmt.Errorf("%q is not a part of %s at offset %d", p.Key, f.Name, at)
			}
			at += p.Size
		}
		if at != f.Size || len(f.Parts) == 0 {
			return fmt.Errorf("the parts of %s have %d bytes, expected %d", f.Name, at, f.Size)
		}
	}
	if i := slices.IndexFunc(x.Release, func(o Object) bool { return !isReleasable(o.Key) }); i >= 0 {
		return fmt.Errorf("%q is not an object of the vault", x.Release[i].Key)
	}
	return nil
}

// isReleasable reports whether a key is that of a file, a piece, a layer or an index.
func isReleasable(key string) bool {
	if name, isPiece := strings.CutPrefix(key, pieceFolder); isPiece {
		return fs.ValidPath(name) && isOwn(path.Dir(name))
	}
	return isOwn(key) || indexKey.MatchString(key) || layerKey.MatchString(key)
}

// isOwn reports whether an archive can have a file of this name. No secret can.
func isOwn(name string) bool {
	if !fs.ValidPath(name) {
		return false
	}
	return slices.Contains([]string{"README.txt", "rescue.sh", noteFile, manifestFile, joinFile, "meta/host/clean", "meta/host/restored"}, name) || isFinal(name) ||
		slices.ContainsFunc([]string{openFolder, lostFolder, "meta/authority/", "meta/policy/", "meta/keys/pub/"}, func(folder string) bool { return strings.HasPrefix(name, folder) })
}

// folder is the part of a bucket that holds one vault. Its methods take and return relative keys.
type folder struct {
	objects Objects
	prefix  string
	// forBackup makes newest leave out the layers, and go on past an index that the bucket refuses to return.
	forBackup bool
}

func (d folder) full(o Object) Object { return Object{d.prefix + o.Key, o.Version} }

func (d folder) list(ctx context.Context, prefix string) (list []Listed, err error) {
	for l, err := range d.objects.List(ctx, d.prefix+prefix) {
		if err != nil {
			return nil, err
		}
		l.Key = strings.TrimPrefix(l.Key, d.prefix)
		list = append(list, l)
	}
	return list, nil
}

// compared is what the bucket has for an object.
type compared struct {
	Object         // with the version that was read
	exists, intact bool
}

// compare reads an object, to see whether it has exactly the given bytes.
func (d folder) compare(ctx context.Context, o Object, size int64, hash string) (compared, error) {
	body, found, err := d.objects.Get(ctx, d.full(o), 0, -1)
	if errors.Is(err, ErrNoObject) {
		return compared{}, nil
	}
	if err != nil {
		return compared{}, err
	}
	defer body.Close()
	sum := sha256.New()
	n, err := io.Copy(sum, io.LimitReader(body, size+1))
	return compared{Object{o.Key, found.Version}, true, n == size && fmt.Sprintf("%x", sum.Sum(nil)) == hash}, err
}

// stored is an index with its object.
type stored struct {
	*index
	Listed
	unreadable unreadable
}

// unreadable is the greatest key of an index that [folder.newest] has skipped without seeing it.
type unreadable struct {
	key string
	err error
}

// newest returns the newest intact index that was written before a time, which may be zero. Its index is nil if there is
// none. The notes name newer indexes of which no version is intact.
func (d folder) newest(ctx context.Context, before time.Time) (found stored, notes []string, err error) {
	list, err := d.list(ctx, indexFolder)
	if err != nil {
		return found, nil, err
	}
	return d.newestOf(ctx, slices.DeleteFunc(list, func(l Listed) bool {
		return !indexKey.MatchString(l.Key) || !before.IsZero() && !l.Written.Before(before)
	}))
}

// newestOf chooses among listed indexes, which it reorders.
func (d folder) newestOf(ctx context.Context, list []Listed) (found stored, notes []string, err error) {
	slices.Reverse(list) // the first version of a key is the archive's own
	slices.SortStableFunc(list, func(a, b Listed) int { return cmp.Compare(b.Key, a.Key) })
	damaged := map[string]error{}
	for i, l := range list {
		x, err := d.load(ctx, l.Object, damaged)
		switch {
		case err == nil:
			return stored{x, l, found.unreadable}, notes, nil
		case d.forBackup && isRefusal(err):
			if found.unreadable.err == nil {
				found.unreadable = unreadable{l.Key, err}
			}
		case !errors.Is(err, base.ErrDamaged) && !errors.Is(err, ErrNoObject):
			return found, nil, err
		case i+1 == len(list) || list[i+1].Key != l.Key:
			notes = append(notes, fmt.Sprintf("%v; it was ignored", err))
		}
	}
	return found, notes, nil
}

func (d folder) index(ctx context.Context, o Object) (*index, error) {
	return d.load(ctx, o, map[string]error{})
}

// load is index with what is known of damaged layers.
func (d folder) load(ctx context.Context, o Object, damaged map[string]error) (*index, error) {
	body, _, err := d.objects.Get(ctx, d.full(o), 0, -1)
	if err != nil {
		return nil, err
	}
	x, err := readIndex(body)
	_ = body.Close() // it was only read
	if err == nil && x.key() != o.Key {
		err = fmt.Errorf("%w: it is a copy of %s", base.ErrDamaged, x.key())
	}
	if err == nil && !d.forBackup {
		x, err = d.withLayers(ctx, x, damaged)
	}
	if err != nil {
		return nil, fmt.Errorf("%s%s: %w", d.prefix, o.Key, err)
	}
	return x, nil
}
