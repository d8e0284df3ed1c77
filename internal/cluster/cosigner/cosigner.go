// Package cosigner holds a cluster node's own cosigning key, which never signs two histories of one log.
package cosigner

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// All nodes of a region have the keys of its vaults, so one stolen machine can sign anything in
// the name of a log. What it cannot do is to sign for the others: each node has a cosigning key
// of its own, which never leaves its disk, and puts it only under what its own replica has. It is
// a witness in the sense of C2SP tlog-witness that needs no proofs of consistency, for it has the
// whole log itself.
//
// Its rule is never to cosign two histories of one log, whatever becomes of its replicas and of
// its power. So what it cosigned last is on the disk before a signature leaves:
//
//	graven cosigned 1
//	example.com/log                                   the newest checkpoint of each log, as C2SP
//	1234                                              has it: three lines, ordered by origin
//	CsUYapGGPo4dkMgIAUqom/Xajj7h2fB2MPA3j2jxq2I=
//
// This file is there before the key is. A key without it, and a file with checkpoints without a
// key, say that something was lost: then this node cosigns no more.
const (
	CosignedFile  = "cosigned"
	CosignerFile  = "cosigner.skey"
	cosignedTitle = "graven cosigned 1\n"
	maxCosigned   = 64 << 20
)

// Cosigner is the cosigning key of a node, and what it must remember. It is safe for concurrent
// use.
type Cosigner struct {
	dir fsx.Dir // cluster/ of the store
	key *proof.Cosigner

	mu     sync.Mutex                  // held while the file is written
	last   map[string]proof.Checkpoint // guarded by mu: by origin; as the file has it
	closed bool                        // guarded by mu: the file may be another process's
}

// VKey is the verifier key of its signatures.
func (c *Cosigner) VKey() string { return c.key.VKey() }

// Close returns when nothing is signed any more. Call it while the store is still locked.
func (c *Cosigner) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
}

// Open reads the key of a node, or makes it. The log's id gives it a name that no other
// node has.
func Open(dir fsx.Dir, log record.VaultID, rand io.Reader) (*Cosigner, error) {
	c := &Cosigner{dir: dir, last: map[string]proof.Checkpoint{}}
	memory, err := dir.ReadFile(CosignedFile, maxCosigned)
	fresh := errors.Is(err, fs.ErrNotExist)
	if err != nil && !fresh {
		return nil, err
	}
	skey, err := dir.ReadFile(CosignerFile, 4096)
	keyless := errors.Is(err, fs.ErrNotExist)
	if err != nil && !keyless {
		return nil, err
	}
	switch {
	case fresh && !keyless:
		return nil, fmt.Errorf("cluster/%s: %w: the file that records what this node has cosigned is missing", CosignedFile, base.ErrDamaged)
	case fresh:
		if err := dir.Replace(CosignedFile, []byte(cosignedTitle)); err != nil {
			return nil, err
		}
	default:
		if c.last, err = parseCosigned(memory); err != nil {
			return nil, fmt.Errorf("cluster/%s: %w: %w", CosignedFile, base.ErrDamaged, err)
		}
		// What a killed process left may be gone after a power cut. Who believes it makes it last.
		if err := dir.Sync(CosignedFile); err != nil {
			return nil, err
		}
	}
	if keyless {
		if len(c.last) > 0 {
			return nil, fmt.Errorf("cluster/%s: %w: the key file is missing, but this node has cosigned with that key", CosignerFile, base.ErrDamaged)
		}
		pair, err := proof.GenerateKey("graven.local/node/"+log.String(), proof.TypeCosignEd25519, rand)
		if err != nil {
			return nil, err
		}
		skey = []byte(pair.SKey + "\n")
		if err := dir.PublishBytes(CosignerFile, skey); err != nil {
			return nil, err
		}
	} else if err := dir.Sync(CosignerFile); err != nil {
		return nil, err
	}
	if info, err := dir.Stat(CosignerFile); err != nil {
		return nil, err
	} else if !info.Private {
		return nil, errreason.ExposedFile.Errorf("cluster/%s: %w: other users can read the file; run chmod 600 on it and consider the key exposed", CosignerFile, base.ErrInvalid)
	}
	if c.key, err = proof.NewCosigner(strings.TrimSuffix(string(skey), "\n")); err != nil {
		return nil, fmt.Errorf("cluster/%s: %w", CosignerFile, err)
	}
	return c, nil
}

// Petition is a checkpoint that a node is asked to cosign.
type Petition struct {
	Head proof.Checkpoint
	// Own is the checkpoint that this node's replica had at a size.
	Own func(size uint64) (proof.Checkpoint, error)
}

// Sign cosigns what may be cosigned, at a time in POSIX seconds, with one write for all. Of each
// petition it returns a signature, or an error that says why there is none.
func (c *Cosigner) Sign(seconds uint64, list []Petition) ([]proof.NoteSignature, []error) {
	sigs, errs := make([]proof.NoteSignature, len(list)), make([]error, len(list))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		for i := range errs {
			errs[i] = fmt.Errorf("this node: %w", base.ErrClosed)
		}
		return sigs, errs
	}
	next := maps.Clone(c.last)
	for i, p := range list {
		if errs[i] = p.judge(next[p.Head.Origin]); errs[i] == nil {
			next[p.Head.Origin] = p.Head
		}
	}
	if !maps.Equal(next, c.last) {
		// If this fails the disk has the one or the other, and nothing was signed. A crash behind
		// it leaves a checkpoint that maybe nobody has a signature of.
		if err := c.dir.Replace(CosignedFile, appendCosigned(nil, next)); err != nil {
			for i := range errs {
				errs[i] = errors.Join(errs[i], err)
			}
			return sigs, errs
		}
		c.last = next
	}
	for i, p := range list {
		if errs[i] == nil {
			sigs[i], errs[i] = c.key.Sign(p.Head, seconds)
		}
	}
	return sigs, errs
}

// judge says why a checkpoint must not be cosigned by who cosigned last before; one of size 0: nothing.
func (p *Petition) judge(last proof.Checkpoint) error {
	if p.Head.Size < last.Size {
		return fmt.Errorf("%q at size %d: %w: this node has cosigned size %d", p.Head.Origin, p.Head.Size, base.ErrConflict, last.Size)
	}
	for _, c := range []proof.Checkpoint{last, p.Head} {
		if c.Size == 0 {
			continue
		}
		has, err := p.Own(c.Size)
		if err != nil {
			return err
		}
		if has != c {
			return fmt.Errorf("%q at size %d: %w: the replica of this node has root %v, not %v", c.Origin, c.Size, base.ErrDiverged, has.Root, c.Root)
		}
	}
	return nil
}

func appendCosigned(dst []byte, last map[string]proof.Checkpoint) []byte {
	dst = append(dst, cosignedTitle...)
	for _, origin := range slices.Sorted(maps.Keys(last)) {
		dst = append(dst, last[origin].Text()...)
	}
	return dst
}

func parseCosigned(text []byte) (map[string]proof.Checkpoint, error) {
	last := map[string]proof.Checkpoint{}
	rest, ok := bytes.CutPrefix(text, []byte(cosignedTitle))
	if !ok {
		return nil, fmt.Errorf("the file begins with %.40q, expected %q", text, cosignedTitle)
	}
	for before := ""; len(rest) > 0; {
		end := 0
		for range 3 {
			end += bytes.IndexByte(rest[end:], '\n') + 1
		}
		c, err := proof.ParseCheckpointText(rest[:end])
		if err != nil {
			return nil, err
		}
		if c.Origin <= before || c.Size == 0 {
			return nil, fmt.Errorf("%q at size %d follows %q: expected origins in ascending order and sizes above 0", c.Origin, c.Size, before)
		}
		last[c.Origin], rest, before = c, rest[end:], c.Origin
	}
	return last, nil
}
