package services

import (
	"crypto/ed25519"
	"errors"
	"fmt"

	"graven/internal/envelope/host"
	"graven/internal/envelope/logsigner"
	"graven/internal/envelope/port"
	"graven/internal/envelope/wire"
	"graven/internal/storage/fsx"
)

const vaultsFolder = "vaults"

// Storage is the storage domain. It applies the rules of the port to the engine's messages.
type Storage struct {
	domain Domain
	disk   disk
	host   *host.Host // for the engine's present run; nil if the store did not open
}

// BootStorage opens the store, and founds it at the first boot. A failure is printed, and the engine's next run
// tries again.
func BootStorage(d Domain) *Storage {
	s := &Storage{domain: d}
	if err := s.open(); err != nil {
		d.report(err)
		return s
	}
	used, total := s.disk.Space()
	d.Print(fmt.Sprintf("the disk is open, with %d of %d MiB free", (total-used)>>20, total>>20))
	return s
}

// Serve answers a call of the engine.
func (s *Storage) Serve(_ Peer, m Message) int64 {
	switch {
	case m.Label == LabelOpen:
		return m.outcome(s.open())
	case m.Label == LabelVerify:
		return verify(m)
	case m.isPort() && s.host != nil:
		return m.forward(s.host.Call)
	}
	return malformed
}

// open drops the handles and the lock of the previous run. The engine gains nothing by asking for that, because what
// is sealed follows from the files.
func (s *Storage) open() (err error) {
	if s.host != nil {
		_ = s.host.Close() // it fails only with the device, which is then opened again
		s.host = nil
	}
	if !s.disk.usable() {
		s.disk, err = s.domain.openDisk(PeerStoreDisk)
	}
	var founded bool
	if err == nil {
		founded, err = s.disk.has(vaultsFolder)
	}
	if err != nil {
		return fmt.Errorf("the store's disk: %w", err)
	}
	if !founded {
		if err := s.found(); err != nil {
			return fmt.Errorf("the store's disk is empty, and no vault can be founded on it: %w", err)
		}
	}
	s.host = host.New(s.disk.Disk, host.Options{Report: s.domain.report})
	return nil
}

// found copies the vault's first files from the signer.
func (s *Storage) found() error {
	answer := make([]byte, wire.MaxSignReply)
	if length := s.domain.Call(PeerSigner, Message{Label: LabelFound, Out: answer}); length != 0 {
		_, m, _, _ := wire.Cut(answer[:max(length, 0)])
		if failure, ok := m.(*wire.Failure); ok {
			return failure
		}
		return errors.New("the signer has halted; see the appliance's console")
	}
	first, err := port.NewDisk(func(op port.Op, a, b int64, in, out []byte) int64 {
		return s.domain.Call(PeerSigner, Message{LabelPort + Label(op), a, b, in, out})
	})
	if err != nil {
		return err
	}
	return s.disk.publish(vaultsFolder, func(to fsx.Disk) error {
		return logsigner.CopyStore(to, fsx.Under(first, vaultsFolder))
	})
}

func verify(m Message) int64 {
	const head = ed25519.PublicKeySize + ed25519.SignatureSize
	switch {
	case len(m.In) < head || len(m.Out) > 0:
		return malformed
	case ed25519.Verify(m.In[:ed25519.PublicKeySize], m.In[head:], m.In[ed25519.PublicKeySize:head]):
		return 1
	}
	return 0
}
