//go:build !wasip1

package signer

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"graven/internal/server/signer/device"
)

// Serve answers on a listener, which it closes, until ctx ends. The log hears what is refused.
func (s *Signer) Serve(ctx context.Context, l net.Listener, log *slog.Logger) error {
	watching, stopWatching := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { s.watchDevices(watching, log) })
	defer watcher.Wait()
	defer stopWatching()
	list := func(vkeys func(*http.Request) ([]string, error)) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if err := s.keys.load(); err != nil {
				log.Error("cannot load a key file", "err", err)
			}
			if lines, err := vkeys(r); err != nil {
				refuse(w, err, log)
			} else {
				_, _ = io.WriteString(w, strings.Join(lines, "\n")+"\n")
			}
		}
	}
	mux := http.NewServeMux()
	mux.Handle("GET /keys", list(func(*http.Request) ([]string, error) { return s.VKeys(), nil }))
	mux.Handle("GET /first-keys", list(func(r *http.Request) ([]string, error) { return s.firstKeys(r.URL.Query().Get("origin")) }))
	mux.HandleFunc("GET /{$}", s.serveHealth)
	answer := func(sign func(body []byte) ([]byte, error)) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxPetition))
			var sig []byte
			if err == nil {
				sig, err = sign(body)
			}
			if err == nil {
				_, _ = io.WriteString(w, base64.StdEncoding.EncodeToString(sig)+"\n")
				return
			}
			refuse(w, err, log)
		}
	}
	mux.Handle("POST /sign-checkpoint", answer(func(body []byte) ([]byte, error) {
		p, err := parsePetition(body)
		if err != nil {
			return nil, &malformedError{err}
		}
		return s.signCheckpoint(p)
	}))
	mux.Handle("POST /sign-document", answer(func(body []byte) ([]byte, error) {
		key, message, err := cutMessage(body)
		if err != nil {
			return nil, &malformedError{err}
		}
		return s.signDocument(key, message)
	}))
	mux.Handle("POST /begin", answer(func(body []byte) ([]byte, error) { return nil, s.begin(body) }))
	if s.master != nil {
		mux.Handle("POST /master-key", answer(s.masterKey))
	}
	h := &http.Server{Handler: mux, ReadTimeout: patience, WriteTimeout: patience, IdleTimeout: time.Hour, MaxHeaderBytes: 8 << 10, Protocols: overSocket(), ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelInfo)}
	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(ended)
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
		defer cancel()
		_ = h.Shutdown(last) // what it cuts off is asked again
	})
	err := h.Serve(l)
	if stop() {
		return err
	}
	<-ended
	return nil
}

const (
	// patience is how long either side waits for the other.
	patience = 10 * time.Second
	// maxPetition bounds a request: 65 hashes, a checkpoint and a key's name are below 8 KiB.
	maxPetition = 16 << 10
)

// overSocket lets all vaults of a server share one connection.
func overSocket() *http.Protocols {
	p := &http.Protocols{}
	p.SetUnencryptedHTTP2(true)
	p.SetHTTP1(true) // for people with curl
	return p
}

// malformedError is a request that is none.
type malformedError struct{ error }

func refuse(w http.ResponseWriter, err error, log *slog.Logger) {
	var behind *behindError
	var malformed *malformedError
	var refused *refusedError
	status := http.StatusInternalServerError
	text := err.Error()
	switch {
	case errors.As(err, &behind):
		status, text = http.StatusConflict, strings.TrimSuffix(string(behind.last.Text()), "\n")
	case errors.Is(err, device.ErrUnavailable): // a server keeps asking, so only the probe logs it
		http.Error(w, text, http.StatusServiceUnavailable)
		return
	case errors.As(err, &malformed):
		status = http.StatusBadRequest
	case errors.Is(err, errNoKey):
		status = http.StatusForbidden
	case errors.As(err, &refused):
		status = http.StatusUnprocessableEntity
	}
	if status != http.StatusConflict { // which happens each time that a server starts
		log.Warn("nothing was signed", "status", status, "why", text)
	}
	http.Error(w, text, status)
}
