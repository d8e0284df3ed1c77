package server_test

import (
	"crypto/tls"
	"net"
	"testing"
)

func TestTLS12NeedsItsSettingAndAGoodCipher(t *testing.T) {
	files := startTLS(t, newAuthority(t, "servers"), newAuthority(t, "clients")).files
	const gcm, cbc = tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA
	for _, c := range []struct {
		allow, spoken bool
		cipher        uint16
	}{{false, false, gcm}, {true, true, gcm}, {true, false, cbc}} {
		files.AllowTLS12 = c.allow
		config, err := files.Config()
		if err != nil {
			t.Fatal(err)
		}
		near, far := net.Pipe()
		done := make(chan error)
		go func() { done <- tls.Server(far, config).Handshake() }()
		err = tls.Client(near, &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{c.cipher}}).Handshake()
		_ = near.Close()
		if served := <-done; (err == nil && served == nil) != c.spoken {
			t.Errorf("%+v: the client gets %v, and the server %v", c, err, served)
		}
	}
}
