package block

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/storage/fsx"
)

// Tags replace hashes in several comparisons of a seal. Each case is damage that only one of them can see.
func TestTaggedSealFindsDamage(t *testing.T) {
	const inValue = 8 * 1000 // a bit of the file
	for _, when := range []string{"in the caller's buffer", "before the seal", "during the seal", "in the table"} {
		t.Run(when, func(t *testing.T) {
			mem, sealing := fsx.NewMem(), false
			s := openOn(t, fsx.Fault(mem, func(c fsx.Call) error {
				if !sealing || c.Op != "write" {
					return nil
				}
				sealing = false
				switch when {
				case "during the seal":
					flip(t, mem, openMain0, inValue)
				case "in the table":
					return fsx.Flip(0)
				}
				return nil
			}))
			s.ShareUnits(NewUnits(rand.NewChaCha8([32]byte{})))
			a := art("a", unitSize+1)
			a.Fingerprint = FingerprintOf(a.ID, a.Bytes)
			if when == "in the caller's buffer" {
				a.Bytes[0]++
			}
			text := s.Encode("main", []Artifact{a})
			must(t, s.Append("main", 0, 0, text))
			s.TagAppended("main", 0, text, []Artifact{a})
			s.Advance("main")
			if when == "before the seal" {
				flip(t, mem, openMain0, inValue)
			}
			sealing = true
			_, err := s.Seal("main", 0, 1)
			wants(t, err, ErrDamaged)
		})
	}
}

// The tags of a chunk do not cover the rest of its frame.
func TestTaggedUploadReadsAllOfAFrameBack(t *testing.T) {
	a := art("a", unitSize+1)
	header := AppendHeader(nil, Header{Vault: testVault, Class: "main", Chunks: true})
	file := AppendFrame(bytes.Clone(header), a)
	for part, at := range map[string]int{"header": len(header) + 10, "chunk": len(file) - 2, "line feed": len(file) - 1} {
		t.Run(part, func(t *testing.T) {
			s := openOn(t, fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
				i := at - int(c.Off)
				if c.Op == "write" && strings.Contains(c.Name, "new-") && 0 <= i && i < c.Len {
					return fsx.Flip(8 * i)
				}
				return nil
			}))
			s.ShareUnits(NewUnits(rand.NewChaCha8([32]byte{})))
			u, err := s.NewUpload("main", unitSize+1)
			must(t, err)
			_, _ = u.Write(a.Bytes) // Finish repeats an error
			_, err = u.Finish()
			wants(t, err, ErrDamaged)
		})
	}
}
