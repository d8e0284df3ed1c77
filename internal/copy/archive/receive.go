package archive

import (
	"bufio"
	"bytes"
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

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

//go:embed join.sh
var joinScript string

func unexpected(format string, args ...any) error {
	return fmt.Errorf("%w: the backup that the vault sends: %s", base.ErrDamaged, fmt.Sprintf(format, args...))
}

// response is the output of [backup.Send].
type response struct {
	in          *bufio.Reader
	progress    func(done, total int64) // may be nil
	done, total int64

	uploads *errgroup.Group
	memory  *semaphore.Weighted // bytes of files that wait for their upload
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
	err  error // why the source has not sent it intact
}

func (f *incoming) Read(p []byte) (n int, err error) {
	if f.err != nil {
		return 0, f.err
	}
	if n, err = f.read(p); !errors.Is(err, io.EOF) {
		f.err = err
	}
	return n, err
}

func (f *incoming) read(p []byte) (int, error) {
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
func (p *pass) receive(from backup.Source, source *backupwire.Watched, partial bool) error {
	request, err := p.request(partial)
	if err != nil {
		return err
	}
	body, err := from.Ask(p.ctx, request)
	if err != nil {
		return err
	}
	defer body.Close()
	source.Reader = body
	r := &response{in: bufio.NewReaderSize(source, 256<<10), progress: p.options.Progress}
	head, err := p.begin(r, from)
	if err != nil {
		return err
	}
	if p.BeforeIndex != nil {
		p.BeforeIndex(p.ctx, p.next.Size)
	}
	if err := p.takeText(joinFile, joinScript); err != nil { // first, to find a bucket that takes nothing
		return err
	}
	if err := p.takeAll(r, head.Files); err != nil {
		return err
	}
	var end backupwire.End
	if err := r.line(&end); err != nil {
		return err
	}
	if _, err := r.in.Peek(1); err != nil && !errors.Is(err, io.EOF) { // a server admits the next request only after its last event
		return err
	}
	if p.nextStep != noStep {
		return errAgain
	}
	p.report.Notes, p.report.Warnings = append(p.report.Notes, end.Notes...), end.Warnings
	// A plain download must not find a checkpoint or a manifest whose files are not there yet.
	err = p.takeText(noteFile, head.Checkpoint)
	p.next.sortFiles()
	return err
}

// takeAll takes so many files, and waits for their uploads.
func (p *pass) takeAll(r *response, files int) (err error) {
	uploads, failed := errgroup.WithContext(p.ctx)
	uploads.SetLimit(parallel)
	defer func() { err = cmp.Or(uploads.Wait(), err) }()
	r.uploads, r.memory = uploads, semaphore.NewWeighted(bufferBudget)
	p.report.Files, p.report.Bytes = 0, 0
	for range files {
		var f backupwire.File
		if err := cmp.Or(failed.Err(), r.line(&f)); err != nil {
			return err
		}
		if err := p.take(r, f); err != nil {
			return backingUp(f.Name, err)
		}
		p.report.Files, p.report.Bytes = p.report.Files+1, p.report.Bytes+f.Archive.Size
	}
	return nil
}

func backingUp(name string, err error) error {
	const prefix = "backing up "
	if err == nil || strings.HasPrefix(err.Error(), prefix) { // the source's errors have it
		return err
	}
	return fmt.Errorf("%s%.200s: %w", prefix, name, err)
}

// begin reads what precedes the files.
func (p *pass) begin(r *response, from backup.Source) (*backupwire.ArchiveHead, error) {
	var head backupwire.Head
	if err := r.line(&head); err != nil {
		return nil, err
	}
	h := head.Archive
	if head.Version != backupwire.Version || h == nil {
		return nil, fmt.Errorf("%w: the server does not send backups for an archive in version %d", base.ErrUnsupported, backupwire.Version)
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
	p.next.Missing = map[string]string{}
	if last := p.last.index; last != nil {
		if last.Vault != h.Vault || last.Size > checkpoint.Size { // the source checks that too, but is not trusted
			return nil, fmt.Errorf("%w: the archive has size %d of vault %.40s, but this is size %d of vault %.40s", base.ErrConflict, last.Size, last.Vault, checkpoint.Size, h.Vault)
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
	if h.Unsurveyed != "" {
		p.next.Surveyed = time.Time{} // so that the next backup reads the whole log
		p.first(&p.failure, fmt.Errorf("%w: the periods of new values cannot be read: %s", base.ErrDamaged, h.Unsurveyed))
	}
	r.total, p.source, p.copiedNode = h.Sent, h.Copy, h.CopiedNode
	p.report.ID, p.report.Origin, p.report.Size, p.report.Root, p.report.Time = h.Vault, checkpoint.Origin, checkpoint.Size, checkpoint.Root, h.Time
	return h, p.prepareLocks()
}

// take adds one file to the new index.
func (p *pass) take(r *response, sent backupwire.File) (err error) {
	a, had := sent.Archive, p.last.file(sent.Name)
	if a == nil || !isOwn(sent.Name) || a.From < 0 || a.From > a.Size {
		return unexpected("an archive cannot hold this file")
	}
	p.noteEvicted(sent.Name, a.Evicted)
	f := file{Name: sent.Name, Size: a.Size, SHA256: a.SHA256, Group: a.Group, Was: a.Was}
	if had != nil {
		f.Group = had.Group
		if had.SHA256 != f.SHA256 && isFinal(f.Name) && (had.State == nil || f.Size <= had.Size) {
			return fmt.Errorf("%w: the file differs from the one in the archive; they are two different histories", base.ErrConflict)
		}
	}
	if p.last.index != nil {
		f.Group = cmp.Or(f.Group, p.last.Missing[f.Name])
	}
	if sent.Fault != nil {
		if err := p.takeFault(f, sent.Fault); err != nil || sent.Fault.Omitted {
			return err
		}
	}
	body := &incoming{from: r, left: a.Size - a.From, sum: sha256.New(), want: a.SHA256}
	extra, isExtra := p.extra[f.Name]
	switch {
	case f.Name == noteFile: // it is uploaded last
		_, err = io.CopyN(io.Discard, body, body.left)
	case a.From == a.Size && isExtra && extra.Size != f.Size:
		p.leaveOut(f, fmt.Errorf("%w: the object in the bucket has %d bytes, expected %d", base.ErrDamaged, extra.Size, f.Size))
	case a.From == a.Size && isExtra:
		f.Parts = []part{extra}
		p.add(f)
	case a.From == a.Size && p.postponed[f.Name] && isBlock(f.Name):
		p.leaveOut(f, nil) // the earlier cause stays
	case a.From == a.Size && had != nil && had.SHA256 == f.SHA256 && !p.lacks[f.Name]:
		f.State, f.Parts = had.State, slices.Clone(had.Parts)
		p.add(f)
	case a.Grows && isBlock(f.Name) && a.From == 0 && (sent.Anew || sent.Fault != nil):
		err = p.takePiece(f, nil, body)
	case a.Grows:
		err = p.takePiece(f, had, body)
	case a.From == 0:
		err = p.send(f, f.Name, body)
	default:
		err = unexpected("it lacks the first %d bytes of the file", a.From)
	}
	return err
}

// takeFault notes that the source cannot read a block. f is that block, or the stub that stands in for it.
func (p *pass) takeFault(f file, fault *backupwire.Fault) error {
	cause := fault.Err(base.ErrDamaged, ErrUnavailable)
	if fault.Earlier && !fault.Omitted && p.has(f.Name) {
		p.first(&p.flaw, cause)
		return nil
	}
	if !isBlock(f.Name) || !isBlock(fault.Block) {
		return unexpected("%.300s", fault.Text)
	}
	f.Name, f.Size = fault.Block, fault.Size
	if had := p.last.file(f.Name); had != nil {
		f.Group = had.Group
	} else if p.last.index != nil {
		f.Group = cmp.Or(f.Group, p.last.Missing[f.Name])
	}
	if !fault.Damaged && p.last.index != nil && slices.ContainsFunc(p.last.Spare, func(s file) bool { return s.Name == f.Name }) || p.lacks[f.Name] {
		cause = fmt.Errorf("%w: the copy in the bucket is missing or damaged, and the vault has no other: %s", base.ErrDamaged, fault.Text)
	}
	if fault.Omitted {
		p.leaveOut(f, cause)
	} else {
		p.miss(f, cause)
	}
	return nil
}

// takePiece uploads the new bytes of a growing file.
func (p *pass) takePiece(f file, had *file, body *incoming) error {
	from := f.Size - body.left
	switch {
	case from > 0 && had != nil && had.Size == from && had.resumed() != nil:
		f.Parts, body.sum = slices.Clone(had.Parts), had.resumed()
	case from > 0:
		return unexpected("it lacks the first %d bytes of the file", from)
	case had != nil && had.Size <= f.Size && p.has(f.Name):
		for _, kept := range had.Parts[:unmerged(had.Parts)] {
			sum := sha256.New()
			if _, err := io.CopyN(sum, body, kept.Size); err != nil {
				return err
			}
			if hex.EncodeToString(sum.Sum(nil)) != kept.SHA256 {
				return fmt.Errorf("%w: the file differs from %s in the archive; they are two different histories", base.ErrConflict, kept.Key)
			}
			f.Parts, from = append(f.Parts, kept), from+kept.Size
		}
	}
	return p.send(f, pieceName(f.Name, from, f.Size), body)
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

// send uploads the rest of a file's bytes as its last part, and adds the file to the new index. Unless the file is large,
// it returns before that is done.
func (p *pass) send(f file, key string, body *incoming) error {
	r, u := body.from, upload{key: key, group: f.Group, hash: f.SHA256, size: body.left}
	finish := func(stored part, err error) error {
		if isBlock(f.Name) && errors.As(err, new(refusal)) {
			p.leaveOut(f, err)
			return nil
		}
		if err == nil && key != f.Name {
			f.State, err = body.sum.(encoding.BinaryMarshaler).MarshalBinary()
		}
		if f.Parts = append(f.Parts, stored); err == nil {
			p.add(f)
		}
		return err
	}
	if u.size > p.maxBuffered {
		u.stream = body
		stored, err := p.put(u)
		if err != nil && !errors.Is(err, errAgain) && !errors.As(err, new(refusal)) {
			return err
		}
		if _, readErr := io.Copy(io.Discard, body); readErr != nil || errors.Is(err, errAgain) {
			return readErr
		}
		return finish(stored, err)
	}
	if err := r.memory.Acquire(p.ctx, u.size); err != nil {
		return err
	}
	data := bytes.NewBuffer(make([]byte, 0, u.size+bytes.MinRead))
	if _, err := data.ReadFrom(body); err != nil {
		return err
	}
	u.data = data.Bytes()
	r.uploads.Go(func() error {
		defer r.memory.Release(u.size)
		return backingUp(f.Name, finish(p.put(u)))
	})
	return nil
}

func (p *pass) add(f file) {
	p.shared.Lock()
	defer p.shared.Unlock()
	p.next.Files = append(p.next.Files, f)
}

// takeText adds a small file to the new index.
func (p *pass) takeText(name, text string) error {
	f := file{Name: name, Size: int64(len(text)), SHA256: record.IDOf([]byte(text)).Hex()}
	if had := p.last.file(name); p.has(name) && had.SHA256 == f.SHA256 && !had.isDisplaced() {
		p.add(had.clone())
		return nil
	}
	stored, err := p.put(upload{key: name, hash: f.SHA256, size: f.Size, data: []byte(text)})
	if f.Parts = []part{stored}; err == nil {
		p.add(f)
	}
	return err
}
