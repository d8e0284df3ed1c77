package relp

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

func selfSigned(t *testing.T) ([]tls.Certificate, *x509.CertPool) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	certificates, roots := []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}, x509.NewCertPool()
	parsed, _ := x509.ParseCertificate(der)
	roots.AddCert(parsed)
	return certificates, roots
}

// exchange sends text to a listener whose stream fails for a body with "fail". It returns the answers, and what was stored.
func exchange(t *testing.T, withCertificate bool, text string) (answers, stored string) {
	certificates, roots := selfSigned(t)
	var mu sync.Mutex
	r := &Listener{Path: "/events/main/syslog", Logger: slog.New(slog.DiscardHandler), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if len(r.TLS.VerifiedChains) == 0 || bytes.Contains(body, []byte("fail")) {
			http.Error(w, "disk full", http.StatusServiceUnavailable)
			return
		}
		if _, answer, is := bytes.Cut(body, []byte("422 ")); is {
			http.Error(w, string(answer), http.StatusUnprocessableEntity)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		stored += string(body)
		w.WriteHeader(http.StatusOK)
		if bytes.Contains(body, []byte("odd")) {
			fmt.Fprintf(w, `{"warnings":[%q,%q]}`, strings.Repeat("é", 50), r.Header.Get("Content-Type"))
		}
	})}
	r.TLS = &tls.Config{Certificates: certificates, ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: roots}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { r.Serve(ctx, l) })
	client := &tls.Config{RootCAs: roots}
	if withCertificate {
		client.Certificates = certificates
	}
	conn, err := tls.Dial("tcp", l.Addr().String(), client)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, text) // the listener may have closed the connection
	said, _ := io.ReadAll(conn)
	stop()
	serving.Wait()
	return string(said), stored
}

func frames(messages ...string) (text string) {
	text = "1 open 14 relp_version=0\n"
	for i, message := range messages {
		text += fmt.Sprintf("%d syslog %d %s\n", i+2, len(message), message)
	}
	return text + "99 close 0\n"
}

func TestMessagesAreAcknowledgedWhenStored(t *testing.T) {
	answers, stored := exchange(t, true, frames("one\n", "two\nlines", "{\n\"a\": 1\n}"))
	if !strings.HasPrefix(answers, "1 rsp 58 200 OK\n") || !strings.HasSuffix(answers, "2 rsp 6 200 OK\n3 rsp 6 200 OK\n4 rsp 6 200 OK\n99 rsp 0\n0 serverclose 0\n") ||
		stored != "one\ntwo#012lines\n{\"a\":1}\n" {
		t.Errorf("the answers are %q, and the stream has %q", answers, stored)
	}
}

func TestAFailureDisconnectsWithoutAnAnswer(t *testing.T) {
	for _, text := range []string{frames("fail"), strings.Replace(frames("cut"), " 3 cut", " 2 cut", 1), strings.Replace(frames("big"), " 3 ", " 999999999 ", 1)} {
		if answers, stored := exchange(t, true, text); strings.Contains(answers, "\n2 rsp") || stored != "" {
			t.Errorf("%q: the answers are %q, and the stream has %q", text, answers, stored)
		}
	}
	if answers, stored := exchange(t, false, frames("one")); answers+stored != "" {
		t.Errorf("without a certificate the answers are %q, and the stream has %q", answers, stored)
	}
}

func TestWarningsFollowTheAcknowledgement(t *testing.T) {
	answers, _ := exchange(t, true, frames("one", "odd"))
	text := "200 OK, but " + strings.Repeat("é", 35) + "\n" + strings.Repeat("é", 50) + "\napplication/vnd.graven.events.v1; lines=separate"
	if !strings.Contains(answers, fmt.Sprintf("2 rsp 6 200 OK\n3 rsp %d %s\n", len(text), text)) {
		t.Errorf("the answers are %q", answers)
	}
}

func TestAPartlyRefusedRequestIsAcknowledged(t *testing.T) {
	if answers, _ := exchange(t, true, frames(`422 {"refused":1,"warnings":["refused"]}`)); !strings.Contains(answers, "2 rsp 27 200 OK, but refused\nrefused\n") {
		t.Errorf("the answers are %q", answers)
	}
	if answers, _ := exchange(t, true, frames(`422 {"message":"of a gateway"}`)); strings.Contains(answers, "\n2 rsp") {
		t.Errorf("without a receipt the answers are %q", answers)
	}
}
