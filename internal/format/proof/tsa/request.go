package tsa

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	_ "crypto/sha256" // for crypto.Hash.New
	_ "crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"io"
	"math/big"
	"net/http"

	"github.com/notaryproject/tspclient-go"
)

// Query is what an authority is asked to stamp.
type Query struct {
	Hash   crypto.Hash
	Digest []byte
	Policy asn1.ObjectIdentifier // nil for the authority's default
}

// Request asks the authority at a URL for a token, by HTTP as in RFC 3161 section 3.4. It checks that the token answers
// this request: its imprint, its nonce and its policy. The caller must still call [Token.Verify].
func Request(ctx context.Context, client *http.Client, url string, q Query) (*Token, error) {
	nonce, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, err
	}
	request := &tspclient.Request{Version: 1, ReqPolicy: q.Policy, Nonce: nonce, CertReq: true, MessageImprint: tspclient.MessageImprint{
		HashAlgorithm: pkix.AlgorithmIdentifier{Algorithm: HashID(q.Hash), Parameters: asn1.NullRawValue}, HashedMessage: q.Digest,
	}}
	if err := request.Validate(); err != nil {
		return nil, err
	}
	body, err := request.MarshalBinary()
	if err == nil {
		body, err = post(ctx, client, url, body)
	}
	if err != nil {
		return nil, err
	}
	var response tspclient.Response
	// An evidence record is in DER, so it could not hold a token with indefinite lengths.
	if der, err := definite(body); err != nil || response.UnmarshalBinary(der) != nil {
		return nil, fmt.Errorf("the answer is not an RFC 3161 response; it begins with %.40q", body)
	}
	if err := response.Status.Err(); err != nil {
		return nil, fmt.Errorf("the authority refused the request: %w: %.200q", err, response.Status.StatusString)
	}
	t, err := Parse(response.TimestampToken.FullBytes)
	switch {
	case err != nil:
		return nil, err
	case t.Hash != q.Hash || !bytes.Equal(t.Digest, q.Digest):
		return nil, invalid("its imprint is not the hash that was sent")
	case t.Nonce == nil || t.Nonce.Cmp(nonce) != 0:
		return nil, invalid("its nonce is not the one that was sent")
	case q.Policy != nil && !q.Policy.Equal(t.Policy):
		return nil, invalid("its policy is %v, not %v", t.Policy, q.Policy)
	}
	return t, nil
}

// post does not look at the answer's media type, because authorities differ in it.
func post(ctx context.Context, client *http.Client, url string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", tspclient.MediaTypeTimestampQuery)
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if to := response.Header.Get("Location"); response.StatusCode/100 == 3 && to != "" {
		return nil, fmt.Errorf("the authority redirects to %.200q; use that URL if you trust it", to)
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the authority answered with HTTP status %d", response.StatusCode)
	}
	body, err = io.ReadAll(io.LimitReader(response.Body, MaxToken+1))
	if err == nil && len(body) > MaxToken {
		err = fmt.Errorf("the answer has more than %d bytes", MaxToken)
	}
	return body, err
}
