package timestamps

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/stampkeys"
)

// crl names the revocation list that showed one certificate of a token to be good. The ledger has each list once.
type crl struct {
	Certificate int    `json:"certificate"` // its place in the chain; 0 is the authority's
	URL         string `json:"url"`
	SHA256      string `json:"sha256"`

	der []byte // set while the seal is being made
}

func (c *crl) key() string { return stampkeys.CRLPrefix + c.SHA256 }

func hexSum(der []byte) string {
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:])
}

// revocations looks for a current CRL for each certificate of a verified chain that names one. Its only error is
// [tsa.ErrRevoked]. A CRL that cannot be had is a warning, because a stamp without it is better than none.
//
// The CRLs of the newest stamp are the cache, so every process and every node of a cluster has the same.
func (s *Stamper) revocations(ctx context.Context, chain tsa.Chain, at time.Time) (crls []crl, warnings []notice.Notice, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.options.Timeout)
	defer cancel()
	known := sync.OnceValue(s.newestCRLs)
	for i := range chain {
		urls := chain.CRLURLs(i)
		if len(urls) == 0 {
			continue
		}
		found, err := currentCRL(known(), chain, i, at)
		for j := 0; found == nil && j < len(urls) && !errors.Is(err, tsa.ErrRevoked); j++ {
			if found, err = s.downloadCRL(ctx, chain, i, urls[j], at); err != nil {
				err = fmt.Errorf("the CRL at %.200q: %w", urls[j], err)
			}
		}
		switch {
		case errors.Is(err, tsa.ErrRevoked):
			return nil, nil, err
		case found == nil:
			warnings = append(warnings, notice.Revocation.Sprintf("the certificate %q was not checked for revocation: %v", chain[i].Subject, err))
		default:
			crls = append(crls, *found)
		}
	}
	return crls, warnings, nil
}

// newestCRLs returns those of the newest stamp, with their DER. They are only a cache, so what cannot be read is left out.
func (s *Stamper) newestCRLs() (crls []crl) {
	if s.vault == nil {
		return s.carriedCRLs
	}
	r := s.reader()
	stamped, _, err := r.head()
	if err != nil || stamped == 0 {
		return nil
	}
	newest, err := r.covering(stamped - 1)
	if err != nil {
		return nil
	}
	for _, c := range newest.CRLs {
		if c.der, err = r.readCRL(&c); err == nil {
			crls = append(crls, c)
		}
	}
	return crls
}

// currentCRL returns one of known that is current and is for certificate i, or nil.
func currentCRL(known []crl, chain tsa.Chain, i int, at time.Time) (*crl, error) {
	j := slices.IndexFunc(known, func(c crl) bool { return slices.Contains(chain.CRLURLs(i), c.URL) })
	if j < 0 {
		return nil, nil
	}
	if next, err := chain.CheckCRL(i, known[j].der); err != nil || !at.Before(next) {
		return nil, err
	}
	found := known[j]
	found.Certificate = i
	return &found, nil
}

func (s *Stamper) downloadCRL(ctx context.Context, chain tsa.Chain, i int, url string, at time.Time) (*crl, error) {
	der, err := tsa.FetchCRL(ctx, s.options.Client, url)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("there was no answer within %v", s.options.Timeout)
	}
	if err != nil {
		return nil, err
	}
	next, err := chain.CheckCRL(i, der)
	if err != nil {
		return nil, err
	}
	if !next.IsZero() && at.After(next) {
		return nil, fmt.Errorf("it has been out of date since %s", timeText(next))
	}
	return &crl{Certificate: i, URL: url, SHA256: hexSum(der), der: der}, nil
}

// putCRLs adds those of a seal that the ledger lacks.
func (w *write) putCRLs(ctx context.Context, s *seal) {
	view := NewReader(w.vault.View()).view
	for i, c := range s.CRLs {
		if slices.ContainsFunc(s.CRLs[:i], func(other crl) bool { return other.SHA256 == c.SHA256 }) {
			continue
		}
		if _, err := view.Get([]byte(c.key())); errors.Is(err, base.ErrNotFound) {
			w.put(ctx, c.key(), c.der, "application/pkix-crl", nil)
		} else if w.err == nil {
			w.err = err
		}
	}
}

func (r *Reader) readCRL(c *crl) ([]byte, error) {
	der, _, err := r.get(c.key())
	if err == nil && hexSum(der) != c.SHA256 {
		err = malformed(c.key(), "it is missing, or is not the CRL with that hash")
	}
	return der, err
}

// CRLs returns the revocation lists, in DER, that were kept with the stamp of a record and with its renewals. They belong in
// [graven/internal/format/proof/evidence.Record.CRLs]. [Reader.Value] leaves them out, because they can be far larger than the record.
func (r *Reader) CRLs(seq uint64) (list [][]byte, err error) {
	initial, err := r.covering(seq)
	if err = errors.Join(err, r.loadRenewals()); err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for _, t := range append([]*tree{initial}, r.renewals...) {
		for _, c := range t.CRLs {
			if !t.covers(seq) || seen[c.SHA256] {
				continue
			}
			der, err := r.readCRL(&c)
			if err != nil {
				return nil, err
			}
			list, seen[c.SHA256] = append(list, der), true
		}
	}
	return list, nil
}

// checkCRLs verifies what a seal says of its CRLs. Most stamps have the same ones as the stamp before.
func (c *checker) checkCRLs(s *seal, chain tsa.Chain) error {
	for _, named := range s.CRLs {
		i := named.Certificate
		if i < 0 || i+1 >= len(chain) {
			return fmt.Errorf("it has a CRL for certificate %d, which has no issuer in its chain", i)
		}
		pair := named.SHA256 + hexSum(chain[i].Raw)
		if c.goodCRLs[pair] {
			continue
		}
		der, err := c.readCRL(&named)
		if err == nil {
			_, err = chain.CheckCRL(i, der)
		}
		if err != nil {
			return fmt.Errorf("its CRL from %.200q: %v", named.URL, err)
		}
		if len(c.goodCRLs) == rememberedCRLs {
			clear(c.goodCRLs)
		}
		c.goodCRLs[pair] = true
	}
	return nil
}

const rememberedCRLs = 256
