package evidence

import (
	"bytes"
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"graven/internal/format/proof/tsa"
	"graven/internal/format/proof/tsa/tsatest"
)

var (
	start    = time.Date(2030, 1, 15, 12, 0, 0, 0, time.UTC)
	document = []byte("a document")
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// archive makes records with an authority whose clock it sets.
type archive struct {
	*tsatest.Authority
	now time.Time
}

func newArchive() *archive {
	a := &archive{now: start}
	a.Authority = tsatest.New(func() time.Time { return a.now })
	return a
}

func (a *archive) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	a.ServeHTTP(w, r)
	return w.Result(), nil
}

// at sets the clock to some months after the start, and gives the authority a certificate for a year from then.
func (a *archive) at(months int) *archive {
	a.now = start.AddDate(0, months, 0)
	a.Reissue(nil)
	return a
}

func (a *archive) token(h crypto.Hash, root []byte) []byte {
	return must(tsa.Request(context.Background(), &http.Client{Transport: a}, "http://tsa.test", tsa.Query{Hash: h, Digest: root})).DER
}

// stamp covers a group of hashes, as one of three leaves.
func (a *archive) stamp(h crypto.Hash, group ...[]byte) Stamp {
	tree := NewTree(h, slices.Concat(Sum(h, []byte("left")), Node(h, group), Sum(h, []byte("right"))))
	return Stamp{Hash: h, Lists: Reduce(group, tree.AppendPath(nil, 1)), Token: a.token(h, tree.Root())}
}

func (a *archive) fresh() *Record {
	return &Record{Chains: []Chain{{a.stamp(crypto.SHA256, Sum(crypto.SHA256, document))}}}
}

func (a *archive) restamp(r *Record) *Record {
	last := &r.Chains[len(r.Chains)-1]
	*last = append(*last, a.stamp((*last)[0].Hash, last.RenewalGroup()...))
	return r
}

func (a *archive) rehash(r *Record, data []byte) *Record {
	r.Chains = append(r.Chains, Chain{a.stamp(crypto.SHA512, Rehash(crypto.SHA512, Sum(crypto.SHA512, data), r.Chains))})
	return r
}

// renewed returns a record with two chains of two stamps. The last is made 33 months after the start.
func (a *archive) renewed() *Record {
	r := a.fresh()
	a.at(11).restamp(r)
	a.at(22).rehash(r, document)
	return a.at(33).restamp(r)
}

func (a *archive) verifier(now time.Time) *Verifier {
	return NewVerifier([]*x509.Certificate{a.Root}, now)
}

func verify(v *Verifier, der, data []byte) (*Result, error) {
	r, err := Parse(der)
	if err != nil {
		return nil, err
	}
	return v.Verify(r, bytes.NewReader(data))
}

func refused(t *testing.T, err error, why string) {
	t.Helper()
	if !errors.Is(err, ErrEvidence) || !strings.Contains(err.Error(), why) {
		t.Errorf("got %v, want an invalid record with %q", err, why)
	}
}

func TestRenewedRecord(t *testing.T) {
	a := newArchive()
	der := a.renewed().Marshal()
	want := Result{Time: start, Authority: "CN=Test authority", Stamps: 4, Hash: "SHA-512", Expires: start.AddDate(0, 45, 0)}
	for _, now := range []time.Time{a.now, want.Expires, {}} {
		if got, err := verify(a.verifier(now), der, document); err != nil || *got != want {
			t.Errorf("at %v: %+v, %v; want %+v", now, got, err, want)
		}
	}
	if !bytes.Equal(must(Parse(der)).Marshal(), der) {
		t.Error("the record changes when it is read and written")
	}
	_, err := verify(a.verifier(want.Expires.Add(time.Second)), der, document)
	refused(t, err, "its newest time stamp expired at 2033-10-15")
	_, err = verify(a.verifier(a.now), der, []byte("another document"))
	refused(t, err, "it is not about this data")
	_, err = verify(newArchive().verifier(a.now), der, document)
	refused(t, err, "unknown authority")
	broken := errors.New("a broken disk")
	if _, err := must(Parse(der)).Verify(iotest.ErrReader(broken), nil, a.now); !errors.Is(err, broken) || errors.Is(err, ErrEvidence) {
		t.Errorf("an unreadable document gives %v", err)
	}
}

// TestVariants has what other programs write, and records that must be refused.
func TestVariants(t *testing.T) {
	const h = crypto.SHA256
	object, other := Sum(h, document), Sum(h, []byte("other"))
	one := func(stamps ...Stamp) *Record { return &Record{Chains: []Chain{stamps}} }
	for name, c := range map[string]struct {
		make func(a *archive) *Record
		why  string
	}{
		"no tree": {func(a *archive) *Record { return one(Stamp{Hash: h, Token: a.token(h, object)}) }, ""},
		"a list of one": {func(a *archive) *Record {
			return one(Stamp{Hash: h, Lists: [][][]byte{{object}}, Token: a.token(h, object)})
		}, ""},
		"one, hashed again": {func(a *archive) *Record {
			return one(Stamp{Hash: h, Lists: [][][]byte{{object}}, Token: a.token(h, Sum(h, object))})
		}, ""},
		"a group":             {func(a *archive) *Record { return one(a.stamp(h, other, object, other)) }, ""},
		"renewed on the day":  {func(a *archive) *Record { r := a.fresh(); return a.at(12).restamp(r) }, ""},
		"renewed too late":    {func(a *archive) *Record { r := a.fresh(); return a.at(13).restamp(r) }, "time stamp 1 expired at 2031-01-15T12:00:00Z, but was renewed only at 2031-02-15"},
		"rehashed too late":   {func(a *archive) *Record { r := a.fresh(); return a.at(13).rehash(r, document) }, "time stamp 1 expired"},
		"renewed in the past": {func(a *archive) *Record { r := a.at(2).fresh(); return a.at(1).restamp(r) }, "time stamp 2 is older"},
		"other data rehashed": {func(a *archive) *Record { return a.rehash(a.fresh(), other) }, "time stamp 2 does not cover"},
		"no tree, other data": {func(a *archive) *Record { return one(Stamp{Hash: h, Token: a.token(h, other)}) }, "not about this data"},
		"an unrelated stamp":  {func(a *archive) *Record { return one(a.stamp(h, object), a.stamp(h, object)) }, "time stamp 2 does not cover"},
		"a short sibling":     {func(a *archive) *Record { return one(a.stamp(h, object, other[:31])) }, "not about this data"},
		"a malformed token":   {func(a *archive) *Record { return one(Stamp{Hash: h, Token: []byte{0x30, 0}}) }, "time stamp 1: invalid time-stamp token"},
		"chains first": {func(a *archive) *Record {
			r := a.fresh()
			leaf := Sum(crypto.SHA512, chainsDigest(crypto.SHA512, r.Chains), Sum(crypto.SHA512, document))
			return &Record{Chains: append(r.Chains, Chain{a.stamp(crypto.SHA512, leaf)})}
		}, ""},
		"another hash in a chain": {func(a *archive) *Record {
			first := a.stamp(h, object)
			return one(first, a.stamp(crypto.SHA512, Sum(crypto.SHA512, first.Token)))
		}, "time stamp 2 does not use SHA-256"},
		"a token of another hash": {func(a *archive) *Record {
			return one(Stamp{Hash: h, Token: a.token(crypto.SHA512, Sum(crypto.SHA512, document))})
		}, "time stamp 1 does not use SHA-256"},
		"an older first chain put in": {func(a *archive) *Record {
			older, r := a.fresh(), a.at(1).rehash(a.fresh(), document)
			r.Chains[0] = older.Chains[0]
			return r
		}, "time stamp 2 does not cover"},
		"a renewal left out": {func(a *archive) *Record {
			r := a.renewed()
			r.Chains[0] = r.Chains[0][:1]
			return r
		}, "time stamp 2 does not cover"},
		"the first chain left out": {func(a *archive) *Record { return &Record{Chains: a.renewed().Chains[1:]} }, "not about this data"},
	} {
		t.Run(name, func(t *testing.T) {
			a := newArchive()
			der := c.make(a).Marshal()
			if got, err := verify(a.verifier(a.now), der, document); c.why != "" {
				refused(t, err, c.why)
			} else if err != nil || !got.Time.Equal(start) {
				t.Errorf("%+v, %v", got, err)
			}
		})
	}
	for _, empty := range []*Record{{}, one()} {
		_, err := empty.Verify(bytes.NewReader(document), nil, start)
		refused(t, err, "it has no time stamp")
	}
}

func TestCRLsAreInCryptoInfos(t *testing.T) {
	a := newArchive()
	r := a.fresh()
	r.CRLs = [][]byte{{0x30, 1, 'a'}, {0x30, 1, 'b'}}
	const want = "a01d301b060b2a864886f70d0109100218310c300aa0083006300161300162"
	if der := r.Marshal(); !strings.HasPrefix(fmt.Sprintf("%x", der[22:]), want) || must(verify(a.verifier(start), der, document)).Stamps != 1 {
		t.Errorf("the record begins with %x", der[:64])
	}
}

func TestMalformed(t *testing.T) {
	der := newArchive().fresh().Marshal()
	const version, algorithmsEnd = 6, 22
	encrypted := slices.Insert(slices.Clone(der), algorithmsEnd, 0xa1, 0)
	length := int(der[2])<<8 + int(der[3]) + 2
	encrypted[2], encrypted[3] = byte(length>>8), byte(length)
	for why, file := range map[string][]byte{
		"its version is 2":           slices.Replace(slices.Clone(der), version, version+1, 2),
		"it has encryptionInfo":      encrypted,
		"is not an RFC 4998":         append(slices.Clone(der), 0),
		"no sequence of time stamps": {0x30, 7, 2, 1, 1, 0x30, 0, 0x30, 0},
		"chain 1 is malformed":       {0x30, 9, 2, 1, 1, 0x30, 0, 0x30, 2, 0x30, 0},
		"time stamp 1 of chain 1":    {0x30, 11, 2, 1, 1, 0x30, 0, 0x30, 4, 0x30, 2, 0x30, 0},
	} {
		_, err := Parse(file)
		refused(t, err, why)
	}
}

// sound requires that a changed record is refused, or proves no more than the original.
func sound(t *testing.T, v *Verifier, der []byte) {
	t.Helper()
	if got, err := verify(v, der, document); err != nil {
		refused(t, err, "")
	} else if !got.Time.Equal(start) {
		t.Errorf("it proves the time %v", got.Time)
	}
	_, err := verify(v, der, []byte("another document"))
	refused(t, err, "")
}

func TestChangedBytes(t *testing.T) {
	a := newArchive()
	r := a.fresh()
	der, v := a.at(1).rehash(r, document).Marshal(), a.verifier(a.now)
	firstChain := bytes.Index(der, r.Chains[0][0].Lists[0][0])
	lastToken := len(der) - len(r.Chains[1][0].Token)
	for i := 0; i < len(der); i += 3 {
		changed := slices.Clone(der)
		changed[i] ^= 1 << (i % 8)
		sound(t, v, changed)
		if _, err := verify(v, changed, document); err == nil && firstChain <= i && i < lastToken {
			t.Errorf("the record verifies after a change of byte %d", i)
		}
		_, err := Parse(der[:i])
		refused(t, err, "")
	}
}

func TestEveryLeafLeadsToTheRoot(t *testing.T) {
	for _, h := range []crypto.Hash{crypto.SHA256, crypto.SHA512} {
		var leaves []byte
		for n := 1; n <= 20; n++ {
			leaves = append(leaves, Sum(h, fmt.Append(nil, n/3))...) // neighbours are often equal
			tree := NewTree(h, leaves)
			for i := range tree.Len() {
				s := Stamp{Hash: h, Lists: Reduce([][]byte{tree.Leaf(i)}, tree.AppendPath(nil, i))}
				if !s.leadsTo(tree.Leaf(i), tree.Root()) || s.leadsTo(Sum(h, document), tree.Root()) || n > 1 && len(s.Lists[0]) != 2 {
					t.Fatalf("%v, leaf %d of %d: %x", h, i, n, s.Lists)
				}
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	a := newArchive()
	f.Add(a.fresh().Marshal())
	f.Add(a.renewed().Marshal())
	v := a.verifier(time.Time{})
	f.Fuzz(func(t *testing.T, der []byte) {
		sound(t, v, der)
		if r, err := Parse(der); err == nil {
			must(Parse(r.Marshal()))
		}
	})
}
