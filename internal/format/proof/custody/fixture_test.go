package custody_test

import (
	"fmt"
	"slices"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/maintenance/retentionadmin"
)

const plaintext = "result: negative\n"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// party is a vault that signs whatever a test asks for, as a dishonest one would.
type party struct {
	*vault.Vault
	t     *testing.T
	class string
}

func newParty(t *testing.T, origin string) *party {
	s := must(local.Create(t.Context(), t.TempDir(), base.CreateOptions{Origin: origin}, base.Options{SnapshotCommits: -1, SnapshotEvery: -1}))
	t.Cleanup(func() { must(0, s.Close()) })
	return &party{Vault: must(s.Vault(t.Context(), "main")), t: t}
}

func (p *party) encrypts() *party {
	p.class = "people"
	must(retentionadmin.New(p.Vault).SetClass(p.t.Context(), retention.Class{Name: p.class, Mode: retention.Governance, Encrypt: true}, retention.Change{}))
	return p
}

func (p *party) verifier() *proof.Verifier { return must(proof.NewVerifier(p.VKeys()[0])) }

// write puts a value. It also appends the custody record earlier, unless that is nil, with the media type for recordOf.
func (p *party) write(key, value, mediaType string, earlier custody.Chain, recordOf string) custody.Chain {
	tx := &vault.Tx{Class: p.class}
	tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{Type: mediaType})
	if earlier != nil {
		tx.Append(vault.Bytes(earlier.Encode()), custody.RecordType([]byte(recordOf)))
	}
	seq := must(p.Commit(p.t.Context(), tx)).Seq
	w := p.View()
	l := custody.Link{VKey: w.LogKey(), Proof: must(prove.Key(w, []byte(key))), ValueKey: must(w.Value(must(w.Get([]byte(key))))).Key()}
	if _, number := p.Authority(); number > 0 {
		l.Handover = must(prove.Handover(w))
	}
	if earlier != nil {
		l.Record, l.RecordKey = must(prove.Op(w, seq, 1)), must(w.ValueOf(&must(w.Ops(seq))[1])).Key()
	}
	return append(slices.Clone(earlier), l)
}

func (p *party) create(key string) custody.Chain {
	return p.write(key, plaintext, "text/plain", nil, "")
}

func (p *party) copy(key string, earlier custody.Chain) custody.Chain {
	return p.write(key, plaintext, "text/plain", earlier, key)
}

func (p *party) refer(key string, earlier custody.Chain) custody.Chain {
	return slices.Concat(earlier, p.write(key, string(earlier.Encode()), custody.ReferenceType, nil, ""))
}

// listed replaces the proof of the last link, which must be this party's, with a list of the keys that have a prefix.
func (p *party) listed(prefix string, c custody.Chain) custody.Chain {
	subject := record.RangeSubject{Space: record.SpaceUser, Prefix: []byte(prefix)}
	return edit(c, len(c)-1, func(l *custody.Link) { l.Proof = must(prove.Subject(p.View(), "list:"+subject.Format())) })
}

func edit(c custody.Chain, i int, change func(*custody.Link)) custody.Chain {
	c = slices.Clone(c)
	change(&c[i])
	return c
}

// describe has one word for each link.
func describe(holdings []custody.Holding) (text string) {
	for _, h := range holdings {
		text += fmt.Sprintf("%s:%s", h.Checkpoint.Origin, h.Key)
		if h.Reference {
			text += ",reference"
		}
		if h.Trusted {
			text += ",trusted"
		}
		text += " "
	}
	return text
}
