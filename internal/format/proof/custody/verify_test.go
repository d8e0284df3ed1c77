package custody_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/prove"
	"graven/internal/format/proof"
	"graven/internal/format/proof/custody"
)

func TestOnlyGivenKeysAreTrusted(t *testing.T) {
	a, b, c := newParty(t, "a"), newParty(t, "b"), newParty(t, "c")
	chain := c.copy("z", b.copy("y", a.create("x")))
	impostor := newParty(t, "b")
	forged := impostor.copy("y", chain[:1])
	for name, tc := range map[string]struct {
		chain   custody.Chain
		origin  *party
		holders []*party
		want    string
		err     error
	}{
		"origin":                        {chain, a, nil, "a:x,trusted b:y c:z ", nil},
		"last holder":                   {chain, a, []*party{c}, "a:x,trusted b:y c:z,trusted ", nil},
		"all":                           {chain, a, []*party{c, b}, "a:x,trusted b:y,trusted c:z,trusted ", nil},
		"back at the origin":            {a.copy("w", chain), a, nil, "a:x,trusted b:y c:z a:w,trusted ", nil},
		"a holder as the origin":        {chain, b, nil, "", proof.ErrOrigin},
		"the origin as a holder":        {chain, a, []*party{a}, "", proof.ErrProof},
		"a holder that was cut off":     {chain[:2], a, []*party{c}, "", proof.ErrProof},
		"an impostor":                   {forged, a, nil, "a:x,trusted b:y ", nil},
		"an impostor of a given holder": {forged, a, []*party{b}, "", proof.ErrProof},
		"an impostor of the origin":     {impostor.create("x"), b, nil, "", proof.ErrSignature},
	} {
		trust := custody.Trust{Origin: tc.origin.verifier()}
		for _, h := range tc.holders {
			trust.Holders = append(trust.Holders, h.verifier())
		}
		if got, err := tc.chain.Verify(trust, nil); !errors.Is(err, tc.err) || describe(got) != tc.want {
			t.Errorf("%s: got %q, %v; expected %q, %v", name, describe(got), err, tc.want, tc.err)
		}
	}
	if _, err := chain.Verify(custody.Trust{Origin: a.verifier().AtLeast(5)}, nil); !errors.Is(err, proof.ErrTooOld) {
		t.Errorf("a checkpoint below the least size: %v", err)
	}
}

func TestTamperedChains(t *testing.T) {
	a, b, c := newParty(t, "a"), newParty(t, "b"), newParty(t, "c")
	origin, other := a.create("x"), a.create("x2")
	held := b.copy("y", origin)
	chain, reference := c.copy("z", held), b.refer("r", origin)
	borrowed := func(l *custody.Link) { l.Record = held[1].Record }
	for name, tampered := range map[string]custody.Chain{
		"another value":              b.write("v", "result: positive\n", "", origin, "v"),
		"the record of another key":  b.write("k", plaintext, "", origin, "other"),
		"a later overwrite":          edit(slices.Concat(origin, b.create("y")), 1, borrowed),
		"no record":                  slices.Concat(origin, b.create("n")),
		"a key proof as the record":  edit(held, 1, func(l *custody.Link) { l.Record = l.Proof }),
		"an op proof as the key's":   edit(held, 1, func(l *custody.Link) { l.Proof = l.Record }),
		"an absent key":              edit(origin, 0, func(l *custody.Link) { l.Proof = must(prove.Key(a.View(), []byte("none"))) }),
		"a list of two keys":         a.listed("x", origin),
		"another origin":             slices.Concat(other, held[1:]),
		"a link removed":             {chain[0], chain[2]},
		"links swapped":              {chain[0], chain[2], chain[1]},
		"a link repeated":            {chain[0], chain[1], chain[1]},
		"another verifier key":       edit(chain, 2, func(l *custody.Link) { l.VKey = chain[1].VKey }),
		"another log's record":       edit(chain, 2, borrowed),
		"another log's handover":     edit(chain, 2, func(l *custody.Link) { l.Handover = must(prove.Handover(b.View())) }),
		"a reference to another":     slices.Concat(other, reference[1:]),
		"a value after a reference":  c.copy("q", reference),
		"a reference without a type": slices.Concat(origin, b.write("u", string(origin.Encode()), "", nil, "")),
		"no link":                    {},
	} {
		if got, err := tampered.Verify(custody.Trust{Origin: a.verifier()}, nil); err == nil || errors.Is(err, custody.ErrNeedsValue) {
			t.Errorf("%s: got %q, %v", name, describe(got), err)
		}
	}
	for name, intact := range map[string]custody.Chain{"copies": chain, "references": c.refer("r", reference), "a list": a.listed("x2", other)} {
		if _, err := intact.Verify(custody.Trust{Origin: a.verifier()}, strings.NewReader(plaintext)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := intact.Verify(custody.Trust{Origin: a.verifier()}, strings.NewReader(plaintext+"x")); !errors.Is(err, proof.ErrValue) {
			t.Errorf("%s, with other bytes: %v", name, err)
		}
	}
}

// Anyone can add a signature of their own to a checkpoint, and then name their key in the link.
func TestAddedSignatureGivesNoTrust(t *testing.T) {
	a := newParty(t, "a")
	chain := a.create("x")
	keys := must(proof.GenerateKeys("a", bytes.NewReader(make([]byte, 256))))
	stranger := must(proof.NewSigner(keys.Log.SKey))
	note := must(proof.ParseNote(must(stranger.SignCheckpoint(a.View().Head()))))
	chain = edit(chain, 0, func(l *custody.Link) { l.VKey, l.Proof = stranger.VKey(), append(l.Proof, note.Sigs[0].Line()...) })
	must(chain.Inspect())
	if got, err := chain.Verify(custody.Trust{Origin: a.verifier()}, nil); !errors.Is(err, proof.ErrSignature) {
		t.Errorf("got %q, %v", describe(got), err)
	}
}

func TestHandovers(t *testing.T) {
	a := newParty(t, "a")
	first, before := a.verifier(), a.create("x")
	must(a.Rotate(t.Context()))
	second, after := a.verifier(), a.create("x")
	for name, tc := range map[string]struct {
		chain custody.Chain
		key   *proof.Verifier
		err   error
	}{
		"an earlier key":               {after, first, nil},
		"the key that signed":          {after, second, nil},
		"an earlier key, no handover":  {edit(after, 0, func(l *custody.Link) { l.Handover = nil }), first, proof.ErrSignature},
		"a later key":                  {before, second, proof.ErrSignature},
		"a retired key, with handover": {edit(before, 0, func(l *custody.Link) { l.Handover = after[0].Handover }), second, proof.ErrSignature},
	} {
		if _, err := tc.chain.Verify(custody.Trust{Origin: tc.key}, nil); !errors.Is(err, tc.err) {
			t.Errorf("%s: got %v, expected %v", name, err, tc.err)
		}
	}
}

func TestEncryptedLinks(t *testing.T) {
	a, b, c := newParty(t, "a").encrypts(), newParty(t, "b").encrypts(), newParty(t, "c")
	origin := a.create("x")
	held := b.copy("y", origin)
	value := func() io.Reader { return strings.NewReader(plaintext) }
	for name, tc := range map[string]struct {
		chain custody.Chain
		value io.Reader
		err   error
	}{
		"with the value":             {c.copy("z", held), value(), nil},
		"without it":                 {held, nil, custody.ErrNeedsValue},
		"another value at a holder":  {b.write("v", "other", "", origin, "v"), value(), proof.ErrValue},
		"another one in clear text":  {c.write("v", "other", "", origin, "v"), strings.NewReader("other"), proof.ErrValue},
		"no value key":               {edit(held, 1, func(l *custody.Link) { l.ValueKey = nil }), value(), proof.ErrValue},
		"another value's key":        {edit(held, 1, func(l *custody.Link) { l.ValueKey = l.RecordKey }), value(), proof.ErrValue},
		"another vault's value key":  {edit(held, 1, func(l *custody.Link) { l.ValueKey = held[0].ValueKey }), value(), proof.ErrProof},
		"no record key":              {edit(held, 1, func(l *custody.Link) { l.RecordKey = nil }), value(), proof.ErrProof},
		"a reference needs no value": {b.refer("r", edit(origin, 0, func(l *custody.Link) { l.ValueKey = nil })), nil, nil},
	} {
		if _, err := tc.chain.Verify(custody.Trust{Origin: a.verifier()}, tc.value); !errors.Is(err, tc.err) {
			t.Errorf("%s: got %v, expected %v", name, err, tc.err)
		}
	}
}
