package services

import (
	"cmp"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/envelope/host"
	"graven/internal/envelope/logsigner"
	"graven/internal/envelope/wire"
	"graven/internal/storage/fsx"
)

// The folders in [logsigner.KeyDiskFolder].
const (
	keysFolder  = "keys"  // the folder of a signer
	firstFolder = "first" // the store as it was founded, without its keys
)

// foundedSize is the size of a new log: its genesis record and a commit line.
const foundedSize = 2

var errNoKey = fmt.Errorf("%w: it has no key, but the store's disk has a vault; attach the keys.img of that vault", base.ErrNotFound)

// Signer is the signer's domain. It makes the keys, and signs only checkpoints that extend the log.
type Signer struct {
	domain Domain
	origin string
	disk   disk
	signer *logsigner.Signer // nil if there is no key, or the disk did not open
	first  *host.Host        // serves firstFolder to the storage domain, at the first boot only
}

// BootSigner opens the key disk, and prints the verifier key if there is one. origin names a log that is founded
// later, and may be empty.
func BootSigner(d Domain, origin string) *Signer {
	s := &Signer{domain: d, origin: origin}
	if err := s.open(); err != nil && !errors.Is(err, errNoKey) {
		d.report(onKeyDisk(err))
	}
	return s
}

// Serve answers a call of the engine or of the storage domain.
func (s *Signer) Serve(from Peer, m Message) int64 {
	switch {
	case from == PeerEngine && m.Label == LabelOpen:
		if err := s.open(); err != nil {
			return m.outcome(onKeyDisk(err))
		}
		return m.reply(wire.Append(nil, 0, s.signer.Start(uint64(m.A))))
	case from == PeerEngine && m.Label == LabelSign && s.signer != nil:
		return m.reply(s.signer.Sign(m.In, s.domain.report))
	case from == PeerStorage && m.Label == LabelFound:
		return m.outcome(onKeyDisk(s.found()))
	case from == PeerStorage && m.isPort() && s.first != nil:
		return m.forward(s.first.Call)
	}
	return malformed
}

func onKeyDisk(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the key disk: %w", err)
}

func (s *Signer) folder(name string) fsx.Disk {
	return fsx.Under(s.disk.Disk, logsigner.KeyDiskFolder+"/"+name)
}

// open loads the keys, unless they are loaded and the disk has not failed since.
func (s *Signer) open() (err error) {
	if !s.disk.usable() {
		s.signer, s.first = nil, nil
		s.disk, err = s.domain.openDisk(PeerKeyDisk)
	}
	if err != nil || s.signer != nil {
		return err
	}
	founded, err := s.disk.has(logsigner.KeyDiskFolder)
	if !founded {
		return cmp.Or(err, errNoKey)
	}
	vkey, err := logsigner.VKey(s.folder(keysFolder))
	if err != nil {
		return err
	}
	if s.signer, err = logsigner.Open(base.Host{Disk: s.folder(keysFolder)}); err != nil {
		return err
	}
	s.domain.Print("verifier key " + vkey)
	return nil
}

// found offers the vault's first files. It makes the keys if there are none.
func (s *Signer) found() error {
	err := s.open()
	if errors.Is(err, errNoKey) {
		// A power cut before this returns leaves no key, or all of the folder. Nothing was signed for anyone yet.
		if err = s.disk.publish(logsigner.KeyDiskFolder, s.fill); err == nil {
			err = s.open()
		}
	}
	if err != nil {
		return err
	}
	if last := s.signer.Last(); last.Size != foundedSize {
		return fmt.Errorf("%w: its key has signed %d records of the log %s; attach the store.img of that log", base.ErrRefused, last.Size, last.Origin)
	}
	s.first = host.New(s.folder(firstFolder), host.Options{})
	return nil
}

func (s *Signer) fill(to fsx.Disk) error {
	if size := s.disk.device.size; size > logsigner.KeyDiskBytes { // or the key would be in a file that is not kept secret
		return fmt.Errorf("%w: it has %d bytes, expected %d; the disks may be swapped", base.ErrInvalid, size, logsigner.KeyDiskBytes)
	}
	founded := base.Host{Disk: fsx.NewMem(), Now: s.domain.Now, Rand: s.domain.Rand}
	if err := store.Found(founded, base.CreateOptions{Vault: logsigner.Vault, Origin: s.origin}); err != nil {
		return err
	}
	if err := errors.Join(to.Mkdir(keysFolder, true), to.Mkdir(firstFolder, false), to.SyncDir(".")); err != nil {
		return err
	}
	if err := logsigner.CopyKeys(fsx.Under(to, keysFolder), founded.Disk); err != nil {
		return err
	}
	return logsigner.CopyStore(fsx.Under(to, firstFolder), founded.Disk)
}
