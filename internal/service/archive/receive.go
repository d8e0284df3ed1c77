package archive

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	_ "embed" // join.sh
	"encoding"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"graven"
	"graven/internal/format/backupwire"
	"graven/proof"
	"graven/record"
)

//go:embed join.sh
var joinScript string

func unexpected(format string, args ...any) error {
	return fmt.Errorf("%w: the backup that the vault sends: %s", graven.ErrDamaged, fmt.Sprintf(format, args...))
}

// response is the output of [graven.Vault.SendBackup].
type response struct {
	in          *bufio.Reader
	progress    func(done, total int64) // may be nil
	done, total int64
}

func (r *response) line(into any) error {
	return backupwire.ReadLine(r.in, maxIndex, into, unexpected)
}

// incoming is the bytes of one file. It ends with an error instead of [io.EOF] if the file has another hash, so that a
// bucket does not store it.
type incoming struct {
	from *response
	left int64
	sum  hash.Hash // has taken the bytes of the file that are not sent
	want string
}

func (f *incoming) Read(p []byte) (int, error) {
	r := f.from
	if f.left == 0 {
		got := hex.EncodeToString(f.sum.Sum(nil))
		if got == f.want {
			return 0, io.EOF
		}
		if _, err := r.in.Peek(1); err != nil && !errors.Is(err, io.EOF) {
			return 0, err // the vault has noticed it too, and knows more
		}
		return 0, unexpected("the file has SHA-256 %s, expected %.64s", got, f.want)
	}
	n, err := r.in.Read(p[:min(int64(len(p)), f.left)])
	f.sum.Write(p[:n])
	f.left -= int64(n)
	if r.done += int64(n); r.progress != nil {
		r.progress(min(r.done, r.total), r.total)
	}
	if errors.Is(err, io.EOF) {
		err = unexpected("it ends within a file")
	}
	return n, err
}

// receive uploads the files that the source sends, and fills p.next.
func (p *pass) receive(from graven.BackupSource) error {
	request, err := p.request()
	if err != nil {
		return err
	}
	body, err := from.Ask(p.ctx, request)
	if err != nil {
		return err
	}
	defer body.Close()
	r := &response{in: bufio.NewReaderSize(body, 256<<10), progress: p.options.Progress}
	head, err := p.begin(r, from)
	if err != nil {
		return err
	}
	if p.BeforeIndex != nil {
		p.BeforeIndex(p.ctx, p.next.Size)
	}
	for range head.Files {
		var f backupwire.File
		if err := r.line(&f); err != nil {
			return err
		}
		if err := p.take(r, f); err != nil {
			if prefix := "backing up " + f.Name; !strings.HasPrefix(err.Error(), prefix) { // the source's errors have it
				err = fmt.Errorf("%.200s: %w", prefix, err)
			}
			return err
		}
		p.report.Files, p.report.Bytes = p.report.Files+1, p.report.Bytes+f.Archive.Size
	}
	var end backupwire.End
	if err := r.line(&end); err != nil {
		return err
	}
	p.report.Notes, p.report.Warnings = append(p.report.Notes, end.Notes...), end.Warnings
	// A plain download must not find a checkpoint or a manifest whose files are not there yet.
	for _, f := range [][2]string{{joinFile, joinScript}, {noteFile, head.Checkpoint}, {manifestFile, p.next.Manifest}} {
		if err := p.takeText(f[0], f[1]); err != nil {
			return err
		}
	}
	slices.SortFunc(p.next.Files, func(a, b file) int { return strings.Compare(a.Name, b.Name) })
	return nil
}

// begin reads what precedes the files.
func (p *pass) begin(r *response, from graven.BackupSource) (*backupwire.ArchiveHead, error) {
	var head backupwire.Head
	if err := r.line(&head); err != nil {
		return nil, err
	}
	h := head.Archive
	if head.Version != backupwire.Version || h == nil {
		return nil, fmt.Errorf("%w: the server does not send backups for an archive in version %d", graven.ErrUnsupported, backupwire.Version)
	}
	manifest, err := io.ReadAll(io.LimitReader(r.in, min(head.Manifest, maxIndex)))
	if err != nil {
		return nil, err
	}
	text, _, _ := strings.Cut(h.Checkpoint, "\n\n")
	checkpoint, err := proof.ParseCheckpointText([]byte(text + "\n"))
	if err != nil {
		return nil, unexpected("its checkpoint: %v", err)
	}
	if from.Accept != nil {
		if err := from.Accept([]byte(h.Checkpoint)); err != nil {
			return nil, err
		}
	}
	p.next = &index{Name: p.name, Vault: h.Vault, Size: checkpoint.Size, Surveyed: p.now().UTC(), Manifest: string(manifest), Keeps: map[string]backupwire.Keep{}}
	if last := p.last.index; last != nil {
		if last.Vault != h.Vault || last.Size > checkpoint.Size { // the source checks that too, but is not trusted
			return nil, fmt.Errorf("%w: the archive has size %d of vault %.40s, but this is size %d of vault %.40s", graven.ErrConflict, last.Size, last.Vault, checkpoint.Size, h.Vault)
		}
		if !h.Survey || len(h.Keeps) == 0 {
			p.next.Surveyed = last.Surveyed
		}
		if !h.Survey {
			maps.Copy(p.next.Keeps, last.Keeps)
		}
	}
	for group, keep := range h.Keeps {
		p.next.Keeps[group] = p.next.Keeps[group].Add(keep)
	}
	r.total = h.Sent
	p.report.ID, p.report.Origin, p.report.Size, p.report.Root, p.report.Time = h.Vault, checkpoint.Origin, checkpoint.Size, checkpoint.Root, h.Time
	return h, p.prepareLocks()
}

// take adds one file to the new index.
func (p *pass) take(r *response, sent backupwire.File) (err error) {
	a, had := sent.Archive, p.last.file(sent.Name)
	if a == nil || !isOwn(sent.Name) || a.From < 0 || a.From > a.Size {
		return unexpected("an archive cannot hold this file")
	}
	f := file{Name: sent.Name, Size: a.Size, SHA256: a.SHA256, Group: a.Group, Was: a.Was}
	if had != nil {
		f.Group = had.Group
		if had.SHA256 != f.SHA256 && isFinal(f.Name) && (had.State == nil || f.Size <= had.Size) {
			return fmt.Errorf("%w: the file differs from the one in the archive; they are two different histories", graven.ErrConflict)
		}
	}
	body := &incoming{from: r, left: a.Size - a.From, sum: sha256.New(), want: a.SHA256}
	extra, isExtra := p.extra[f.Name]
	switch {
	case f.Name == noteFile: // it is uploaded last
		_, err := io.CopyN(io.Discard, body, body.left)
		return err
	case a.From == a.Size && isExtra:
		f.Parts = []part{{Object: extra, Size: f.Size, SHA256: f.SHA256}}
	case a.From == a.Size && had != nil && had.SHA256 == f.SHA256 && !p.lacks[f.Name]:
		f.State, f.Parts = had.State, slices.Clone(had.Parts)
	case a.Grows:
		err = p.takePiece(&f, had, body)
	case a.From == 0:
		err = p.takeWhole(&f, body)
	default:
		err = unexpected("it lacks the first %d bytes of the file", a.From)
	}
	p.next.Files = append(p.next.Files, f)
	return err
}

// takePiece uploads the new bytes of a growing file.
func (p *pass) takePiece(f, had *file, body *incoming) error {
	from := f.Size - body.left
	switch {
	case from > 0 && had != nil && had.Size == from && had.resumed() != nil:
		f.Parts, body.sum = slices.Clone(had.Parts), had.resumed()
	case from > 0:
		return unexpected("it lacks the first %d bytes of the file", from)
	case had != nil && had.Size <= f.Size && !p.lacks[f.Name]:
		for _, kept := range had.Parts[:unmerged(had.Parts)] {
			sum := sha256.New()
			if _, err := io.CopyN(sum, body, kept.Size); err != nil {
				return err
			}
			if hex.EncodeToString(sum.Sum(nil)) != kept.SHA256 {
				return fmt.Errorf("%w: the file differs from %s in the archive; they are two different histories", graven.ErrConflict, kept.Key)
			}
			f.Parts, from = append(f.Parts, kept), from+kept.Size
		}
	}
	piece, err := p.put(pieceName(f.Name, from, f.Size), f.Group, body, f.Size-from, false)
	if err != nil {
		return err
	}
	p.report.Written += piece.Size
	f.Parts = append(f.Parts, piece)
	f.State, err = body.sum.(encoding.BinaryMarshaler).MarshalBinary()
	return err
}

// unmerged returns how many pieces stay. Each of them is larger than all later ones together, so there are few, and a
// byte is uploaded again only when the piece that holds it doubles.
func unmerged(pieces []part) int {
	first, later := len(pieces)-1, int64(0)
	for i, piece := range slices.Backward(pieces) {
		if piece.Size <= later {
			first = i
		}
		later += piece.Size
	}
	return first
}

// errTaken means that a conditional upload was refused, and that the key does not have the right bytes. Some servers
// count a delete marker as an object. The file's bytes are used up by then, so the backup begins again.
var errTaken = errors.New("the key is taken")

// takeWhole uploads a file as one object. A file that never changes is uploaded only if its key does not have it yet.
func (p *pass) takeWhole(f *file, body io.Reader) error {
	ifNew := isFinal(f.Name)
	if ifNew {
		current, err := p.dir.compare(p.ctx, Object{Key: f.Name}, f.Size, f.SHA256)
		if err != nil {
			return err
		}
		if current.intact {
			f.Parts = []part{{Object: current.Object, Size: f.Size, SHA256: f.SHA256}}
			_, err := io.Copy(io.Discard, body)
			return err
		}
		ifNew = !current.exists && !p.overwrite
	}
	whole, err := p.put(f.Name, f.Group, body, f.Size, ifNew)
	if errors.Is(err, ErrExists) { // another process was faster, or the answer to a first attempt was lost
		current, err := p.dir.compare(p.ctx, Object{Key: f.Name}, f.Size, f.SHA256)
		if err != nil || !current.intact {
			return cmp.Or(err, errTaken)
		}
		whole = part{Object: current.Object, Size: f.Size, SHA256: f.SHA256}
	} else if err != nil {
		return err
	}
	p.report.Written += f.Size
	f.Parts = []part{whole}
	return nil
}

// takeText adds a small file to the new index.
func (p *pass) takeText(name, text string) error {
	f := file{Name: name, Size: int64(len(text)), SHA256: record.IDOf([]byte(text)).Hex()}
	if had := p.last.file(name); had != nil && had.SHA256 == f.SHA256 && !p.lacks[name] {
		f.Parts = slices.Clone(had.Parts)
	} else if err := p.takeWhole(&f, strings.NewReader(text)); err != nil {
		return err
	}
	p.next.Files = append(p.next.Files, f)
	return nil
}

// errHoldRefused means that an upload with a legal hold was denied. The backup begins again, and uploads without holds.
var errHoldRefused = errors.New("the upload has a legal hold, which requires s3:PutObjectLegalHold")

// uploaded returns an object with the lock that its upload sets. given is the bucket's default.
func (p *pass) uploaded(key, group string, given Lock) part {
	o := p.wanted(part{Object: Object{Key: key}, Lock: given}, group)
	if !p.withoutHolds || !o.Lock.Hold {
		return o
	}
	_ = p.refused(fmt.Errorf("%w: %s: %w", graven.ErrDenied, key, errHoldRefused))
	if o.Lock.Hold, o.Floor = false, (time.Time{}); o.Lock.Until.Before(given.Until) {
		o.Lock = given // nothing would stand in for it
	}
	return o
}

// put uploads an object with the lock of a group.
func (p *pass) put(key, group string, body io.Reader, size int64, ifNew bool) (part, error) {
	sum, given := sha256.New(), p.settings.Default(p.now())
	stored := p.uploaded(key, group, given)
	o := PutOptions{Size: size, IfNew: ifNew}
	if stored.Lock != given { // otherwise the bucket applies its default itself
		stored.Lock.Until = wholeSecond(stored.Lock.Until)
		o.Lock = stored.Lock
	}
	put, err := p.bucket.Put(p.ctx, p.dir.prefix+key, io.TeeReader(body, sum), o)
	if o.Lock.Hold && errors.Is(err, graven.ErrDenied) {
		err = fmt.Errorf("%w: %w", errHoldRefused, err)
	}
	stored.Size, stored.Version, stored.SHA256 = size, put.Version, hex.EncodeToString(sum.Sum(nil))
	return stored, err
}
