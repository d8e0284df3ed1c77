package tsa

import (
	"bytes"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"
)

// ErrRevoked means that the issuer of a certificate has revoked it.
var ErrRevoked = errors.New("revoked")

// MaxCRL bounds a certificate revocation list in bytes.
const MaxCRL = 2 << 20

// maxCRLURLs bounds the places that are tried for one certificate.
const maxCRLURLs = 3

var deltaIndicatorID = asn1.ObjectIdentifier{2, 5, 29, 27}

// CRLURLs returns the HTTP and HTTPS addresses of the CRL for certificate i. The trusted certificate has none.
func (c Chain) CRLURLs(i int) (urls []string) {
	for _, point := range c[i].CRLDistributionPoints {
		u, err := url.Parse(point)
		if err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.User == nil && i+1 < len(c) && len(urls) < maxCRLURLs {
			urls = append(urls, point)
		}
	}
	return urls
}

// CheckCRL verifies that a CRL in DER is from the issuer of certificate i, and returns when the next one is due. That is the
// zero time if it does not say. If the CRL lists the certificate, for any reason, the error is [ErrRevoked].
func (c Chain) CheckCRL(i int, der []byte) (nextUpdate time.Time, err error) {
	list, err := x509.ParseRevocationList(der)
	switch {
	case err != nil:
		return nextUpdate, fmt.Errorf("it is not a CRL: %w", err)
	case len(list.Raw) != len(der):
		return nextUpdate, errors.New("it has other data after the CRL")
	case !bytes.Equal(list.RawIssuer, c[i].RawIssuer) || list.CheckSignatureFrom(c[i+1]) != nil:
		return nextUpdate, fmt.Errorf("it is not signed by %q", c[i+1].Subject)
	case slices.ContainsFunc(list.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(deltaIndicatorID) }):
		return nextUpdate, errors.New("it is a delta CRL")
	}
	for _, entry := range list.RevokedCertificateEntries {
		if entry.SerialNumber.Cmp(c[i].SerialNumber) == 0 {
			return nextUpdate, fmt.Errorf("the certificate %q was %w at %s", c[i].Subject, ErrRevoked, entry.RevocationTime.UTC().Format(time.RFC3339))
		}
	}
	return list.NextUpdate, nil
}

// FetchCRL downloads a CRL in DER or PEM, and returns its DER. The caller must still call [Chain.CheckCRL]. Take the URL
// only from a verified chain, or else anyone who can answer a request could choose it.
func FetchCRL(ctx context.Context, client *http.Client, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the answer has HTTP status %d", response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, MaxCRL+1))
	if err == nil && len(body) > MaxCRL {
		err = fmt.Errorf("it has more than %d bytes", MaxCRL)
	}
	if block, _ := pem.Decode(body); block != nil && block.Type == "X509 CRL" {
		body = block.Bytes
	}
	return body, err
}
