package timestamps

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/format/record/stamping"
	"graven/internal/testkit/retentiontest"
)

var ctx = context.Background()

const day = 24 * time.Hour

// handlers answers requests by the host of their URL, without a network.
type handlers map[string]http.Handler

func (h handlers) RoundTrip(r *http.Request) (*http.Response, error) {
	handler, ok := h[r.URL.Host]
	if !ok {
		return nil, errors.New("connection refused")
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

type written struct {
	seq   uint64
	bytes []byte
}

type fixture struct {
	*retentiontest.Fixture
	authority *tsatest.Authority
	hosts     handlers
	values    []written
}

func settingsFor(root *x509.Certificate, hosts ...string) (s stamping.Settings) {
	for _, host := range hosts {
		s.Authorities = append(s.Authorities, stamping.Authority{URL: "http://" + host, Roots: [][]byte{root.Raw}})
	}
	return s
}

func unstamped(t testing.TB) *fixture {
	f := &fixture{Fixture: retentiontest.New(t, base.Options{})}
	f.authority = tsatest.New(f.Clock.Real)
	f.hosts = handlers{"tsa.test": f.authority}
	return f
}

func newFixture(t testing.TB) *fixture {
	f := unstamped(t)
	f.set(settingsFor(f.authority.Root, "tsa.test"))
	return f
}

func (f *fixture) set(s stamping.Settings) {
	f.T.Helper()
	_, err := f.stamper().Set(ctx, s, retentiontest.By)
	f.Must(err)
}

// stamper has small pages, so that a few values reach every level of the trees.
func (f *fixture) stamper() *Stamper {
	s := New(f.Vault, Options{Client: &http.Client{Transport: f.hosts}, Now: f.Clock.Now})
	s.pageObjects, s.stampPages = 5, 3
	return s
}

// write commits one transaction with n values.
func (f *fixture) write(n int) uint64 {
	f.T.Helper()
	tx, first := &vault.Tx{}, len(f.values)
	for i := range n {
		value := fmt.Appendf(nil, "value %d", first+i)
		f.values = append(f.values, written{bytes: value})
		tx.Put(fmt.Appendf(nil, "key/%d", first+i), vault.Bytes(value), vault.PutOptions{})
	}
	receipt, err := f.Vault.Commit(ctx, tx)
	f.Must(err)
	for i := range n {
		f.values[first+i].seq = receipt.Seq
	}
	return receipt.Seq
}

func (f *fixture) stamp() *stamping.Report {
	f.T.Helper()
	report, err := f.stamper().Stamp(ctx)
	f.Must(err)
	return report
}

func (f *fixture) renew(hash string) *stamping.Report {
	f.T.Helper()
	report, err := f.stamper().Renew(ctx, stamping.RenewRequest{Hash: hash}, nil)
	f.Must(err)
	return report
}

func (f *fixture) status() *stamping.Status {
	f.T.Helper()
	status, err := f.stamper().Status(ctx)
	f.Must(err)
	return status
}

// verify takes a value's evidence through its encoding, and verifies it.
func (f *fixture) verify(r *Reader, v *evidence.Verifier, w written) (*evidence.Result, error) {
	made, err := r.Value(ctx, w.seq, record.IDOf(w.bytes))
	if err != nil {
		return nil, err
	}
	read, err := evidence.Parse(made.Marshal())
	if err != nil {
		return nil, err
	}
	if _, err := v.Verify(read, bytes.NewReader(append([]byte("x"), w.bytes...))); !errors.Is(err, evidence.ErrEvidence) {
		return nil, fmt.Errorf("a changed value gives %v", err)
	}
	return v.Verify(read, bytes.NewReader(w.bytes))
}

func (f *fixture) verifier() *evidence.Verifier {
	return evidence.NewVerifier([]*x509.Certificate{f.authority.Root}, f.Clock.Real())
}

func (f *fixture) verified(w written) *evidence.Result {
	f.T.Helper()
	result, err := f.verify(NewReader(f.Vault.View()), f.verifier(), w)
	f.Must(err)
	return result
}
