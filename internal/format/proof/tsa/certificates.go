package tsa

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"graven/internal/util/textfile"
)

// ParseCertificates reads a file of trusted certificates: PEM in any text encoding, or DER.
func ParseCertificates(file []byte) ([]*x509.Certificate, error) {
	if certs, err := x509.ParseCertificates(file); err == nil && len(certs) > 0 {
		return certs, nil
	}
	text, err := textfile.Read(bytes.NewReader(file), 2*len(file)+1)
	if err != nil {
		return nil, errors.New("it is not a certificate in PEM or DER form")
	}
	var certs []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("it contains a %.40q, but must contain only certificates", block.Type)
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(certs)+1, err)
		}
		certs = append(certs, cert)
	}
	switch begun := bytes.Count(text, []byte("-----BEGIN ")); {
	case begun == 0:
		return nil, errors.New("it is not a certificate in PEM or DER form")
	case begun != len(certs):
		return nil, fmt.Errorf("only %d of its %d certificates are complete", len(certs), begun)
	}
	return certs, nil
}

// EncodeCertificates returns certificates in PEM form.
func EncodeCertificates(certs []*x509.Certificate) (text []byte) {
	for _, cert := range certs {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})...)
	}
	return text
}
