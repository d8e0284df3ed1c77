package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/backupwire"
	"graven/internal/format/record"
)

// Source is a vault on another machine.
type Source struct {
	Name string
	// Ask gives a request to [ParseHeld] there, and returns the output of [Send]. A failure there is an error of Read.
	Ask func(ctx context.Context, request []byte) (io.ReadCloser, error)
	// Accept is called with the signed checkpoint before anything is written. Its error ends the backup. It may be nil.
	Accept func(note []byte) error
}

// ReceiveStream is [ToStream] for a vault on another machine.
func ReceiveStream(ctx context.Context, from Source, to Stream, o Options) (*Report, error) {
	return receive(ctx, from, &Held{}, &backupStream{to: to}, o)
}

// receiver reads the output of [Send].
type receiver struct {
	in *bufio.Reader
}

// receive is backup with a plan from a source. It compares every file with the hash in the manifest.
func receive(ctx context.Context, from Source, held *Held, t backupTarget, o Options) (*Report, error) {
	report := &Report{Vault: from.Name}
	if held.earlier != nil {
		report.Before = held.earlier.head.Size
	}
	body, err := from.Ask(ctx, held.request())
	if err != nil {
		return report, err
	}
	defer body.Close()
	held.source.Reader = body
	r := &receiver{bufio.NewReaderSize(&held.source, 256<<10)}
	p, m, err := r.plan()
	if err == nil && from.Accept != nil {
		err = from.Accept(m.Note)
	}
	if err == nil {
		err = t.begin(p, m)
	}
	if err != nil {
		return report, err
	}
	report.ID, report.Origin, report.Size, report.Root, report.Time = m.vault.String(), m.head.Origin, m.head.Size, m.head.Root, m.time
	progress := &base.Meter{Tell: o.Progress}
	for _, f := range m.Files {
		report.Bytes += f.Size
		progress.Total += f.Size - held.has(f.Path(), f.Size, f.Hash)
	}
	seen := make([]bool, len(m.Files))
	for range m.Files {
		var next transferFile
		if err := r.line(&next); err != nil {
			return report, err
		}
		i, listed := m.find(next.Name)
		if !listed || seen[i] {
			return report, unexpected("the file %.200q is not in the manifest, or comes twice", next.Name)
		}
		seen[i] = true
		f := planned{backedUp: m.Files[i]}
		f.Name, f.fault, f.anew = next.Name, next.Fault, next.Anew && strings.HasPrefix(next.Name, "blocks/open/")
		sent := f.Size - held.has(f.Name, f.Size, f.Hash)
		switch omitted := f.fault != nil && f.fault.Omitted; {
		case f.fault != nil && held.partial == nil, omitted && f.fault.Block != f.Name:
			return report, unexpected("%s: %.300s", f.Name, f.fault.Text)
		case omitted:
			sent = 0
		case f.anew:
			sent = f.Size
		}
		n, err := r.put(ctx, t, &f, sent, progress)
		if prefix := "backing up " + f.Name; err != nil && !strings.HasPrefix(err.Error(), prefix) { // the source's errors have it
			err = fmt.Errorf("%s: %w", prefix, err)
		}
		if err != nil {
			return report, err
		}
		report.Written += n
		p.files = append(p.files, planned{backedUp: f.backedUp})
	}
	var end transferEnd
	if err := r.line(&end); err != nil {
		return report, err
	}
	if _, err := r.in.Peek(1); err != nil && !errors.Is(err, io.EOF) { // a server saves the keys before its last event
		return report, err
	}
	notes, err := t.finish(m)
	report.Notes, report.Warnings = append(end.Notes, notes...), end.Warnings
	if err != nil {
		return report, err
	}
	progress.Finish()
	report.Files, report.Keys = len(m.Files), m.hasKeys()
	return report, nil
}

func (m *Manifest) hasKeys() bool {
	_, has := m.File(vaultdir.LogKey)
	return has
}

func (r *receiver) plan() (*backupPlan, *Manifest, error) {
	var head transferHead
	if err := r.line(&head); err != nil {
		return nil, nil, err
	}
	if head.Version != transferVersion {
		return nil, nil, fmt.Errorf("%w: the server sends a backup of version %d, but this program supports only version %d", base.ErrUnsupported, head.Version, transferVersion)
	}
	m, err := readManifest(io.LimitReader(r.in, min(head.Manifest, MaxManifest)))
	if err != nil {
		return nil, nil, err
	}
	for _, f := range m.Files {
		if strings.HasPrefix(f.Name, "meta/keys/priv/") {
			return nil, nil, unexpected("the manifest lists the signing key %s", f.Name)
		}
	}
	return &backupPlan{states: head.States}, m, nil
}

// put gives a file to the target. Its write puts out the last bytes of the file, as many as the source sends.
func (r *receiver) put(ctx context.Context, t backupTarget, f *planned, sent int64, progress *base.Meter) (int64, error) {
	rest := &io.LimitedReader{R: r.in, N: sent}
	pass := progress.Pass(sent, sent)
	defer pass.End()
	f.write = func(w io.Writer) error {
		_, err := io.Copy(io.MultiWriter(w, pass), rest)
		if err == nil && rest.N > 0 {
			err = unexpected("it ends within a file")
		}
		return err
	}
	f.explain = func(got record.ID) error {
		if _, err := r.in.Peek(1); err != nil && !errors.Is(err, io.EOF) {
			return err // the source has noticed it too, and knows more
		}
		return unexpected("the file has SHA-256 %s, but the manifest says %s", got.Hex(), f.Hash.Hex())
	}
	drain := f.write
	n, err := t.put(ctx, f)
	if err != nil {
		return n, err
	}
	return n, drain(io.Discard) // the target may have found that it has these bytes
}

// maxTransferLine bounds a line of JSON, in bytes.
const maxTransferLine = 16 << 20

func (r *receiver) line(into any) error {
	return backupwire.ReadLine(r.in, maxTransferLine, into, unexpected)
}

func unexpected(format string, args ...any) error {
	return fmt.Errorf("%w: the backup that the server sends: %s", base.ErrDamaged, fmt.Sprintf(format, args...))
}
