package backup

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
	"graven/internal/util/iox"
)

// The manifest of a backup, backup.txt, is text that a person can read and
// `sha256sum -c` can check, which passes over lines that begin with #:
//
//	# graven-backup 2
//	# vault <vault id, 32 hex> <name>
//	# time 2026-01-01T00:00:00.000000001Z          of the newest record
//	# checkpoint
//	#>ledger.example/main                          the signed note, line by line: origin,
//	#>4711                                         size and
//	#>PMygj5zxEg0S7M8SWt7+2lKq7JxlkyhCXGQLNZN0UU4= root are the backup's
//	#>
//	#>— ledger.example/main x097l+9d…
//	# length 1913                                  of every file, in byte order of the names:
//	<64 hex>  README.txt                           its length and its SHA-256
//	…
//	# end <files> <64 hex>                         SHA-256 of all lines above
//
// A backup that has begun and not ended for the first time has only the first
// line and `# unfinished`. Version 1 had no lengths but of the files that grow.
// Version 4 lists stubs too, and version 5 those of lost blocks. Other versions are a newer program's.

const (
	ManifestFile   = "backup.txt"
	manifestHead   = "# graven-backup 2\n"
	manifestNewest = "# graven-backup "
	unfinished     = manifestHead + "# unfinished\n"

	// What a manifest may cost before anything in it is verified. In memory a file
	// is 64 bytes, for the moment when the list grows almost twice that.
	maxBackupFiles  = vaultdir.MaxBackupFiles
	maxManifestLine = 64 << 10
	MaxManifest     = maxBackupFiles*192 + 2*vaultdir.MaxCheckpoint // bytes: no file has longer lines on an average
)

// Manifest says what a backup consists of.
type Manifest struct {
	vault record.VaultID
	name  string           // of the vault
	time  time.Time        // of the newest record
	Note  []byte           // the signed checkpoint
	head  proof.Checkpoint // what it says; unverified after parsing
	Files []backedUp       // by name, in byte order
}

// backedUp is a file of a backup.
type backedUp struct {
	Name  string    // of a sealed block that is listed it is empty; see path
	Hash  record.ID // SHA-256 of its bytes
	Size  int64     // in bytes
	Grows bool      // a later backup appends to it: the last log file, an open block
}

// Path is the file's name.
func (f *backedUp) Path() string {
	if f.Name == "" {
		return SealedBlock(f.Hash)
	}
	return f.Name
}

// find returns where in the list a file stands, or would.
func (m *Manifest) find(name string) (int, bool) {
	if m == nil {
		return 0, false
	}
	wanted := backedUp{Name: name}
	if id, err := record.ParseID("sha256:" + strings.TrimSuffix(name[strings.LastIndexByte(name, '/')+1:], ".blk")); err == nil && name == SealedBlock(id) {
		wanted = backedUp{Hash: id}
	} else if name == "" {
		return 0, false
	}
	return slices.BinarySearchFunc(m.Files, wanted, comparePaths)
}

// comparePaths builds no paths for two sealed blocks, which sort as their hashes do.
func comparePaths(x, y backedUp) int {
	if x.Name == "" && y.Name == "" {
		return bytes.Compare(x.Hash[:], y.Hash[:])
	}
	return strings.Compare(x.Path(), y.Path())
}

// File finds a file by name.
func (m *Manifest) File(name string) (backedUp, bool) {
	i, ok := m.find(name)
	if !ok {
		return backedUp{}, false
	}
	return m.Files[i], true
}

// list takes the files of a backup, in any order.
func (m *Manifest) list(files []backedUp) {
	m.Files = files
	for i, f := range m.Files {
		if f.Name == SealedBlock(f.Hash) {
			m.Files[i].Name = ""
		}
	}
	slices.SortFunc(m.Files, comparePaths)
	m.growing()
}

// growing marks the files that grow.
func (m *Manifest) growing() {
	last := -1
	for i := range m.Files {
		f := &m.Files[i]
		f.Grows = strings.HasPrefix(f.Name, "blocks/open/")
		if strings.HasPrefix(f.Name, "log/") {
			last = i
		}
	}
	if last >= 0 {
		m.Files[last].Grows = true
	}
}

// Write puts out the manifest as it stands in its file, which may be large.
func (m *Manifest) Write(to io.Writer) error {
	sum := sha256.New()
	w := bufio.NewWriterSize(io.MultiWriter(to, sum), maxManifestLine) // keeps the first error
	fmt.Fprintf(w, "%s# vault %v %s\n# time %s\n# checkpoint\n", m.firstLine(), m.vault, m.name, m.time.UTC().Format(manifestTime))
	for line := range strings.Lines(string(m.Note)) {
		fmt.Fprintf(w, "#>%s", line)
	}
	for _, f := range m.Files {
		fmt.Fprintf(w, "# length %d\n%s  %s\n", f.Size, f.Hash.Hex(), f.Path())
	}
	if err := w.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(to, "# end %d %x\n", len(m.Files), sum.Sum(nil))
	return err
}

// measure returns the length of the manifest's file, and its SHA-256.
func (m *Manifest) measure() (size int64, id record.ID) {
	sum := sha256.New()
	var n iox.Counter
	_ = m.Write(io.MultiWriter(sum, &n)) // a hash takes everything
	return int64(n), record.ID(sum.Sum(nil))
}

// equal reports whether both have the same file; nil has none.
func (m *Manifest) equal(other *Manifest) bool {
	if other == nil {
		return false
	}
	_, mine := m.measure()
	_, theirs := other.measure()
	return mine == theirs
}

const manifestTime = "2006-01-02T15:04:05.000000000Z"

// manifestError is a manifest that is not what a backup writes.
func manifestError(format string, args ...any) error {
	return fmt.Errorf("%w: %s: %s", base.ErrDamaged, ManifestFile, fmt.Sprintf(format, args...))
}

// ParseManifest is readManifest of a text.
func ParseManifest(b []byte) (*Manifest, error) { return readManifest(bytes.NewReader(b)) }

// readManifest reads what write writes and nothing else, line by line. Names are those
// that a backup may hold. Nothing is verified but its own hash: the checkpoint's
// signature needs the log's key.
func readManifest(from io.Reader) (*Manifest, error) {
	r := &manifestReader{in: bufio.NewReaderSize(from, maxManifestLine), sum: sha256.New()}
	first, err := r.line()
	if err != nil {
		return nil, err
	}
	if first+"\n" != manifestHead && first+"\n" != stubsHead && first+"\n" != lostHead {
		switch version, ok := strings.CutPrefix(first, manifestNewest); {
		case ok && version == "1":
			return nil, fmt.Errorf("%w: %s has version 1, which only pre-release builds wrote; restore it with the build that wrote it, or create a new backup in another directory", base.ErrInvalid, ManifestFile)
		case ok:
			return nil, r.otherVersion(version)
		}
		return nil, manifestError("the file does not begin with %q", strings.TrimSpace(manifestHead))
	}
	m := &Manifest{}
	if err := r.head(m); err != nil {
		return nil, err
	}
	for !r.ended {
		if err := r.file(m); err != nil {
			return nil, err
		}
	}
	if first+"\n" != m.firstLine() {
		return nil, manifestError("the file must have version 4 exactly if it lists stubs, or version 5 if any is of a lost block")
	}
	m.growing()
	return m, nil
}

// manifestReader reads a manifest. It holds one line at a time: who wrote it is
// not known yet.
type manifestReader struct {
	in     *bufio.Reader
	sum    hash.Hash // of all lines before the present one
	number int       // of the present line
	text   string    // of it, without \n
	ended  bool      // it was the last
}

// line reads the next line and returns it.
func (r *manifestReader) line() (string, error) {
	if r.number > 0 {
		r.sum.Write([]byte(r.text + "\n"))
	}
	r.number++
	b, err := r.in.ReadSlice('\n')
	switch {
	case errors.Is(err, bufio.ErrBufferFull):
		return "", r.wrong("the line is longer than %d bytes", maxManifestLine)
	case errors.Is(err, io.EOF):
		return "", manifestError("the file is truncated: its last line is not # end")
	case err != nil:
		return "", err
	}
	r.text = string(b[:len(b)-1])
	return r.text, nil
}

func (r *manifestReader) wrong(format string, args ...any) error {
	return manifestError("line %d: %s", r.number, fmt.Sprintf(format, args...))
}

// otherVersion returns the error for a manifest of an unknown version. If its last line has a hash as in the known
// versions, that tells a newer release from a changed number.
func (r *manifestReader) otherVersion(version string) error {
	if _, err := strconv.ParseUint(version, 10, 63); err != nil {
		return r.wrong("the version %.20q is not a number", version)
	}
	for line, err := r.line(); err == nil && r.number < 3*maxBackupFiles; line, err = r.line() {
		if strings.HasPrefix(line, "# end ") && !strings.HasSuffix(line, " "+record.ID(r.sum.Sum(nil)).Hex()) {
			return manifestError("the file was edited or is damaged: it says version %s, and its lines do not match the hash in its last line", version)
		}
	}
	return base.Newer("%s in version %s, and this program supports only version 2, version 4 and version 5", ManifestFile, version)
}

// head reads what stands before the files, and the line behind it.
func (r *manifestReader) head(m *Manifest) error {
	line, err := r.line()
	if err != nil {
		return err
	}
	if line == "# unfinished" {
		return errBegun
	}
	id, name, _ := strings.Cut(strings.TrimPrefix(line, "# vault "), " ")
	m.vault, err = record.ParseVaultID(id)
	if m.name = name; err != nil || !base.VaultName.MatchString(name) || line != fmt.Sprintf("# vault %v %s", m.vault, name) {
		return r.wrong("expected # vault, an id and a name, got %q", line)
	}
	if line, err = r.line(); err != nil {
		return err
	}
	m.time, err = time.Parse("# time "+manifestTime, line)
	if err != nil || line != m.time.Format("# time "+manifestTime) {
		return r.wrong("expected # time and a time, got %q", line)
	}
	if line, err = r.line(); err != nil {
		return err
	}
	if line != "# checkpoint" {
		return r.wrong("expected # checkpoint, got %q", line)
	}
	for {
		if line, err = r.line(); err != nil {
			return err
		}
		part, ok := strings.CutPrefix(line, "#>")
		if !ok {
			break
		}
		if m.Note = append(append(m.Note, part...), '\n'); len(m.Note) > vaultdir.MaxCheckpoint {
			return r.wrong("the checkpoint is longer than %d bytes", vaultdir.MaxCheckpoint)
		}
	}
	text, _, _ := bytes.Cut(m.Note, []byte("\n\n"))
	if m.head, err = proof.ParseCheckpointText(append(slices.Clone(text), '\n')); err != nil {
		return manifestError("checkpoint: %v", err)
	}
	return nil
}

// file reads the two lines of a file, or the last line, and the one behind.
func (r *manifestReader) file(m *Manifest) error {
	if text, ok := strings.CutPrefix(r.text, "# end "); ok {
		return r.end(m, text)
	}
	n, err := strconv.ParseUint(strings.TrimPrefix(r.text, "# length "), 10, 63)
	if err != nil || r.text != fmt.Sprintf("# length %d", n) {
		return r.wrong("expected # length and a number, or # end, got %q", r.text)
	}
	line, err := r.line()
	if err != nil {
		return err
	}
	f := backedUp{Size: int64(n)}
	sum, name, ok := strings.Cut(line, "  ")
	if f.Hash, err = record.ParseID("sha256:" + sum); err != nil || !ok {
		return r.wrong("expected a hash, two spaces and a name, got %q", line)
	}
	if err := checkBackupName(name, f.Hash); err != nil {
		return r.wrong("%v", err)
	}
	switch n := len(m.Files); {
	case n > 0 && m.Files[n-1].Path() >= name:
		return r.wrong("%q is out of order", name)
	case n == maxBackupFiles:
		return r.wrong("a backup can hold at most %d files", maxBackupFiles)
	}
	if name != SealedBlock(f.Hash) {
		f.Name = name
	}
	m.Files = append(m.Files, f)
	_, err = r.line()
	return err
}

// end holds the last line, behind its first words, against those before.
func (r *manifestReader) end(m *Manifest, text string) error {
	number, sum, _ := strings.Cut(text, " ")
	if got := record.ID(r.sum.Sum(nil)).Hex(); got != sum {
		return manifestError("the file was edited or is damaged: its lines have SHA-256 %s, but the last line says %s", got, sum)
	}
	if number != strconv.Itoa(len(m.Files)) {
		return r.wrong("%d files are listed, but the last line says %q", len(m.Files), number)
	}
	if _, err := r.in.ReadByte(); !errors.Is(err, io.EOF) {
		return errors.Join(r.wrong("unexpected data after the # end line"), err)
	}
	r.ended = true
	return nil
}

// backupNames are the files of a backup that have fixed names.
var backupNames = []string{
	"README.txt", "rescue.sh", "checkpoint", vaultdir.AuthorityFile, vaultdir.SuccessionFile, vaultdir.PolicyFile, vaultdir.CleanFile, vaultdir.RestoredFile, vaultdir.LogPub, vaultdir.CosignerPub, vaultdir.LogKey, vaultdir.CosignerKey,
}

// checkBackupName refuses names that a backup does not hold: nobody's word is
// taken for where a file goes.
func checkBackupName(name string, hash record.ID) error {
	if _, stub := block.ParseStubFile(name); stub || isLost(name) || slices.Contains(backupNames, name) || name == SealedBlock(hash) {
		return nil
	}
	folder, base := path.Split(name)
	switch folder {
	case "log/":
		if _, ok := journal.ParseName(base); ok {
			return nil
		}
	case "blocks/open/":
		if block.IsOpenName(base) {
			return nil
		}
	}
	return fmt.Errorf("%q with SHA-256 %s is not a valid file for a backup", name, hash.Hex())
}

// ManifestIn reads the manifest of a backup's folder.
func ManifestIn(dir fsx.Dir) (*Manifest, error) {
	f, err := dir.Open(ManifestFile)
	if err != nil {
		return nil, err
	}
	m, err := readManifestToUpdate(f)
	return m, errors.Join(err, f.Close())
}

// errBegun is a backup that has begun and not ended for the first time.
var errBegun = fmt.Errorf("%w: %s: this backup is unfinished; run graven backup again, to the same directory, to finish it", base.ErrDamaged, ManifestFile)

var ErrNoBackup = fmt.Errorf("%w: there is no backup here: %s is missing: %w", base.ErrNotFound, ManifestFile, fs.ErrNotExist)
