package tlog

import (
	"context"
	"fmt"
	"net/http"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
)

// Log gives the tiles and entry bundles of a log by their paths in C2SP tlog-tiles, such as
// "tile/entries/002.p/17".
type Log func(path string) ([]byte, error)

// Hashes reads the tree of a size from the log's tiles. Nothing is verified.
func (l Log) Hashes(size uint64) merkle.HashReader {
	return merkle.TileHashReader(size, func(t merkle.TileID, width int) ([]merkle.Hash, error) {
		tile, err := l(t.PartialPath(width))
		if err != nil {
			return nil, err
		}
		return merkle.ParseTileBytes(tile, width)
	})
}

// A request ends with the package that reaches one of these bounds. The first is C2SP's.
const (
	uploadPackages = 32
	uploadBytes    = 4 << 20
)

// Body returns a body of add-entries, with as many packages as one request should have.
func (l Log) Body(u Upload) ([]byte, error) {
	body := u.Append(nil)
	for start, n := u.Start, 0; start < u.End && n < uploadPackages && len(body) < uploadBytes; start, n = u.PackageEnd(start), n+1 {
		first, end := start-start%merkle.TileWidth, u.PackageEnd(start)
		name := merkle.EntriesPath(start/merkle.TileWidth, int(end-first))
		bundle, err := l(name)
		if err != nil {
			return nil, err
		}
		entries, err := Entries(bundle)
		if err != nil || uint64(len(entries)) != end-first {
			return nil, fmt.Errorf("%w: %s is not a bundle of %d entries", ErrFormat, name, end-first)
		}
		path, err := merkle.SubtreeProof(first, end, u.End, l.Hashes(u.End))
		if err != nil {
			return nil, err
		}
		body = Package{Bundle(entries[start-first:]), path}.Append(body)
	}
	return body, nil
}

// AddEntries gives a mirror the entries that it lacks of a checkpoint, which it has taken by
// [Peer.AddCheckpoint], and returns the cosignatures of known keys, each verified. What came over
// before an error is not sent again by the next call, also for a newer checkpoint.
//
// Errors are those of AddCheckpoint, and the log's.
func (p *Peer) AddEntries(ctx context.Context, head proof.Checkpoint, log Log) ([]proof.NoteSignature, error) {
	u := Upload{Origin: head.Origin, Start: p.next, End: head.Size}
	if p.next == 0 || p.next > head.Size {
		u.Start = head.Size // nothing is sent until it has said what it lacks
	}
	for turns := 0; ; {
		body, err := log.Body(u)
		if err != nil {
			return nil, err
		}
		p.next = 0
		a, err := p.post(ctx, AddEntriesPath, EntriesType, body)
		if err != nil {
			return nil, err
		}
		if a.status == http.StatusOK {
			p.next = head.Size
			return p.cosignatures(head, a.body)
		}
		if a.status != http.StatusAccepted && a.status != http.StatusConflict || a.kind != InfoType {
			return nil, a.refused()
		}
		info, err := ParseInfo(a.body)
		if err != nil {
			return nil, err
		}
		// Someone else may have submitted a newer checkpoint. After a 202 this one is still valid.
		if info.Size > head.Size && a.status == http.StatusConflict {
			p.next = min(info.Next, info.Size)
			return nil, &AheadError{Size: info.Size, Shown: head.Size}
		}
		next := min(info.Next, head.Size)
		if next <= u.Start {
			turns++
		}
		if info.Size < head.Size || turns > addTries { // it would have the same sent for ever
			return nil, a.refused()
		}
		if u.Start = next; info.Size == head.Size { // else the ticket is for the newer checkpoint
			u.Ticket = info.Ticket
		}
	}
}
