package signer

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Signer holds keys and what was signed with them. It is safe for concurrent use.
type Signer struct {
	lock   io.Closer
	memory *memory
	keys   *keyFolder
	master []byte // fixed: the secret for the master keys of keyrings; nil if there is none
}

// key is a log's key or a cosigner's.
type key struct {
	vkey     proof.VKey
	log      *proof.Signer
	message  *proof.MessageSigner // with the log's key
	cosigner *proof.Cosigner
	device   *watchedKey // nil for a key in a file
}

const lockFile = "lock"

var folderRules = fsx.Rules{{Pattern: headsFile, Verbs: fsx.Append | fsx.Replace | fsx.Private}}

// Open opens the folder of a signer: its keys, each in a file that ends with .skey and that only its
// owner can read, as a vault has them under meta/keys/priv, and its memory. Of the options it takes
// OpenKey. The owner names this process to others.
func Open(host base.Host, o base.Options) (s *Signer, err error) { return open(host, o, false) }

// OpenWithDevices is [Open], and also loads each [graven/internal/server/signer/device.Reference] in a file that ends with .keyref. The
// folder must be trusted, because a reference names files and addresses. The devices need not be running yet.
func OpenWithDevices(host base.Host, o base.Options) (*Signer, error) { return open(host, o, true) }

func open(host base.Host, o base.Options, devices bool) (s *Signer, err error) {
	dir := fsx.NewDir(host.Disk, folderRules)
	s = &Signer{keys: &keyFolder{dir: dir, options: o, devices: devices, read: map[string][]byte{}, byName: map[string]*key{}, turns: map[string]*sync.Mutex{}}}
	if s.lock, err = host.Disk.Lock(lockFile, host.Owner); err != nil {
		return nil, err
	}
	if err = s.loadKeys(); err == nil {
		err = s.loadMaster(dir, o)
	}
	if err == nil {
		s.memory, err = openMemory(dir, headsRoom)
	}
	if err != nil {
		return nil, errors.Join(err, s.lock.Close())
	}
	return s, nil
}

func (s *Signer) loadKeys() error {
	if err := s.keys.load(); err != nil {
		return err
	}
	if len(s.keys.all()) == 0 {
		return fmt.Errorf("%w: this folder has no .skey file; move a vault's signing keys here from its folder meta/keys/priv, or create keys here (see graven keygen --help)", base.ErrNotFound)
	}
	return nil
}

func parseKey(skey string) (k *key, err error) {
	k = &key{}
	var vkey string
	if k.log, err = proof.NewSigner(skey); err == nil {
		vkey = k.log.VKey()
		k.message, err = proof.NewMessageSigner(skey)
	} else if k.cosigner, err = proof.NewCosigner(skey); err == nil {
		vkey = k.cosigner.VKey()
	}
	if err != nil {
		return nil, err
	}
	k.vkey, err = proof.ParseVKey(vkey)
	return k, err
}

// VKeys are the verifier keys of all keys here.
func (s *Signer) VKeys() (vkeys []string) {
	for _, k := range s.keys.all() {
		vkeys = append(vkeys, k.vkey.String())
	}
	return vkeys
}

// Close ends the signer's hold of its folder. Nobody may be served any more.
func (s *Signer) Close() error { return errors.Join(s.memory.close(), s.lock.Close()) }

// Accept lets a log go on from a checkpoint that it has signed, whatever was signed before: this is
// how the signer gets to know a log, and how a vault goes on that was restored. It is a person's word
// that nothing beyond it was ever given out. It returns what was signed last, if anything was.
func (s *Signer) Accept(note []byte) (now, before proof.Checkpoint, err error) {
	var keys []proof.VKey
	for _, k := range s.keys.all() {
		keys = append(keys, k.vkey)
	}
	if now, err = proof.OpenCheckpoint(note, keys...); err != nil {
		return now, before, err
	}
	turn := s.keys.turn(now.Origin)
	turn.Lock()
	defer turn.Unlock()
	before, _ = s.memory.of(now.Origin)
	return now, before, s.memory.remember(now)
}

var errNoKey = errors.New("not known to this signer")

// refusedError says why something will never be signed.
type refusedError struct{ error }

// behindError says that who asks does not know what was signed last.
type behindError struct{ last proof.Checkpoint }

func (e *behindError) Error() string { return fmt.Sprintf("size %d was signed last", e.last.Size) }

// signCheckpoint returns the signature that a petition asks for, if it may have it.
func (s *Signer) signCheckpoint(p petition) ([]byte, error) {
	k := s.keys.named(p.key)
	if k == nil || k.vkey.Name() != p.head.Origin {
		return nil, fmt.Errorf("the key %q for the log %q: %w", p.key, p.head.Origin, errNoKey)
	}
	turn := s.keys.turn(p.head.Origin)
	turn.Lock()
	defer turn.Unlock()
	last, known := s.memory.of(p.head.Origin)
	if !known {
		return nil, fmt.Errorf("the last signed checkpoint of %q: %w; give the signer the vault's checkpoint: graven signer accept FILE", p.head.Origin, errNoKey)
	}
	if err := p.judge(last); err != nil {
		return nil, err
	}
	// The signature leaves when the disk has what it is for. A crash behind this line leaves a
	// checkpoint that nobody has a signature of, which harms nobody: the vault has its records.
	if p.head.Size <= last.Size {
		return k.sign(p.head, p.time)
	}
	if k.device != nil { // it may hang, so it must not be called while other logs wait for the disk
		sig, err := k.sign(p.head, p.time)
		if err == nil {
			err = s.memory.remember(p.head)
		}
		if err != nil {
			return nil, err
		}
		return sig, nil
	}
	var sig []byte
	var signErr error
	if err := s.memory.rememberDuring(p.head, func() { sig, signErr = k.sign(p.head, p.time) }); err != nil {
		return nil, err
	}
	return sig, signErr
}

// judge says why a checkpoint must not be signed behind another, or nil. One that is smaller, and
// shown to be of the same history, was signed before, or might have been.
func (p *petition) judge(last proof.Checkpoint) error {
	if p.head == last {
		return nil
	}
	if p.old != last.Size {
		return &behindError{last}
	}
	small, great := last, p.head
	if small.Size > great.Size {
		small, great = great, small
	}
	if err := merkle.VerifyConsistency(small.Size, great.Size, small.Root, great.Root, p.path); err != nil {
		return &refusedError{fmt.Errorf("%q at size %d with root %v is not proven consistent with the last signed checkpoint, at size %d with root %v",
			p.head.Origin, p.head.Size, p.head.Root, last.Size, last.Root)}
	}
	return nil
}

func (k *key) sign(head proof.Checkpoint, seconds uint64) ([]byte, error) {
	if k.cosigner != nil {
		sig, err := k.cosigner.Sign(head, seconds)
		return sig.Sig, err
	}
	note, err := k.log.SignCheckpoint(head)
	if err != nil {
		return nil, err
	}
	n, err := proof.ParseNote(note)
	if err != nil {
		return nil, err
	}
	return n.Sigs[0].Sig, nil
}

// signDocument signs the message of a document's record with a log's key.
func (s *Signer) signDocument(name string, message []byte) ([]byte, error) {
	k := s.keys.named(name)
	if k == nil || k.message == nil {
		return nil, fmt.Errorf("the log's key %q: %w", name, errNoKey)
	}
	if !documentMessage.Match(message) && !record.IsAuditReport(message) {
		return nil, &refusedError{fmt.Errorf("the message to sign is not that of a vault policy or a witness document; sign an authority on the machine that has the key %s: graven authority sign PROPOSAL --sign KEYFILE", name)}
	}
	sig, err := k.message.Sign(message)
	return sig.Sig, err
}
