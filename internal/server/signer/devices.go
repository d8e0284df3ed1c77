//go:build !wasip1

package signer

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/server/signer/device"
	"graven/internal/util/timex"
)

const (
	// retryEvery is how often a failing device is probed.
	retryEvery = 250 * time.Millisecond
	// idleFor is how long a working device may go without signing before it is probed.
	idleFor = 5 * time.Second
)

const maxKeyFile = device.MaxReference

func isReference(file []byte) bool { return device.IsReference(file) }

// watchedKey is a key in a device, with the outcome of its last call.
type watchedKey struct {
	*device.Key
	last    atomic.Pointer[outcome]
	probing atomic.Bool
	failing bool // guarded by probing: what the log was told last
}

type outcome struct {
	at  time.Time
	err error
}

func deviceKey(file []byte) (*key, error) {
	ref, err := device.ParseReference(file)
	k := &key{vkey: ref.VKey, device: &watchedKey{}}
	if err == nil {
		k.device.Key, err = ref.Open()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	k.device.last.Store(&outcome{})
	if k.log, err = proof.NewSignerFrom(ref.VKey.Name(), k.device); err == nil {
		k.message, err = proof.NewMessageSignerFrom(ref.VKey.Name(), k.device)
	}
	return k, err
}

// Sign repeats a recent failure, so that requests do not queue up for a device that hangs.
func (w *watchedKey) Sign(rand io.Reader, message []byte, opts crypto.SignerOpts) ([]byte, error) {
	if last := w.last.Load(); last.err != nil && (w.probing.Load() || time.Since(last.at) < 2*retryEvery) {
		return nil, last.err
	}
	sig, err := w.Key.Sign(rand, message, opts)
	w.last.Store(&outcome{time.Now(), err})
	return sig, err
}

// watchDevices probes the devices that are failing or idle, until ctx ends.
func (s *Signer) watchDevices(ctx context.Context, log *slog.Logger) {
	var probes sync.WaitGroup
	defer probes.Wait()
	for {
		for _, k := range s.keys.all() {
			if w := k.device; w != nil && w.due() && w.probing.CompareAndSwap(false, true) {
				probes.Go(func() { w.probe(ctx, log.With("key", k.vkey.KeyName())) })
			}
		}
		if timex.Sleep(ctx, retryEvery) != nil {
			return
		}
	}
}

func (w *watchedKey) due() bool {
	last := w.last.Load()
	return last.err != nil || time.Since(last.at) >= idleFor
}

func (w *watchedKey) probe(ctx context.Context, log *slog.Logger) {
	defer w.probing.Store(false)
	err := w.Probe(ctx)
	if ctx.Err() != nil {
		return
	}
	w.last.Store(&outcome{time.Now(), err})
	if err != nil && !w.failing {
		log.Error("a key device cannot sign; will retry", "err", err)
	} else if err == nil && w.failing {
		log.Info("the key device signs again")
	}
	w.failing = err != nil
}

// serveHealth answers GET /. A server asks before every group, so it must not call a device.
func (s *Signer) serveHealth(w http.ResponseWriter, _ *http.Request) {
	if err := s.memory.broken.Load(); err != nil {
		http.Error(w, (*err).Error(), http.StatusInternalServerError)
		return
	}
	var lines []string
	for _, k := range s.keys.all() {
		if k.device == nil {
			continue
		}
		if err := k.device.last.Load().err; err != nil {
			lines = append(lines, k.vkey.KeyName()+" "+strings.ReplaceAll(err.Error(), "\n", " "))
		}
	}
	if len(lines) > 0 {
		http.Error(w, strings.Join(lines, "\n"), http.StatusServiceUnavailable)
	}
}

// ReadyFor is [Client.Ready] for one key.
func (c *Client) ReadyFor(key proof.VKey) error {
	return c.ready(func(name string) bool { return name == key.KeyName() })
}

// uses reports whether a key is in force for one of this client's logs. Before the first signature any key may be.
func (c *Client) uses(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	origin, _, _ := strings.Cut(name, "+")
	return len(c.inForce) == 0 || c.inForce[origin] == name
}

func (c *Client) ready(matters func(key string) bool) error {
	status, answer, err := c.ask(http.MethodGet, "/", nil)
	if status != http.StatusServiceUnavailable {
		return err
	}
	var failures []error
	for line := range strings.SplitSeq(answer, "\n") {
		if key, why, _ := strings.Cut(line, " "); !strings.Contains(key, "+") {
			return err // not a signer's answer
		} else if matters(key) {
			failures = append(failures, cannotSignError{c.socket, key + ": " + why})
		}
	}
	return errors.Join(failures...)
}

// cannotSignError is [base.ErrNoSigner] for a signer that answers.
type cannotSignError struct{ socket, why string }

func (e cannotSignError) Error() string { return "the signer at " + e.socket + ": " + e.why }

func (cannotSignError) Unwrap() []error { return []error{base.ErrNoSigner, device.ErrUnavailable} }
