//go:build !wasip1

package signer

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"graven/internal/format/proof"
)

// FirstKeys returns the verifier keys that the signer holds for an origin that it has never signed. A new vault with that
// origin uses them. If the origin was signed and a device holds a key for it, the error matches [base.ErrRefused].
func (c *Client) FirstKeys(origin string) ([]string, error) {
	status, answer, err := c.ask(http.MethodGet, "/first-keys?origin="+url.QueryEscape(origin), nil)
	if status == http.StatusNotFound { // an older signer
		return nil, nil
	}
	return strings.Fields(answer), err
}

// Begin makes head the start of a log, if the signer has never signed its origin. Otherwise it changes nothing. It is
// for a log's new keys only: a signer that has lost its memory must not believe the first store that is opened.
func (c *Client) Begin(head proof.Checkpoint) error {
	status, _, err := c.ask(http.MethodPost, "/begin", head.Text())
	if status == http.StatusNotFound { // an older signer, which refuses to sign an origin that it does not know
		return nil
	}
	return err
}

func (s *Signer) firstKeys(origin string) (vkeys []string, err error) {
	last, signed := s.memory.of(origin)
	for _, k := range s.keys.all() {
		switch {
		case k.vkey.Name() != origin:
		case !signed:
			vkeys = append(vkeys, k.vkey.String())
		case k.device != nil: // a new vault would otherwise get key files, unnoticed
			return nil, &refusedError{fmt.Errorf("the origin %q already belongs to a log of size %d; choose another origin", origin, last.Size)}
		}
	}
	return vkeys, nil
}

func (s *Signer) begin(text []byte) error {
	head, err := proof.ParseCheckpointText(text)
	if err != nil {
		return &malformedError{err}
	}
	turn := s.keys.turn(head.Origin)
	if turn == nil {
		return fmt.Errorf("a key for the log %q: %w", head.Origin, errNoKey)
	}
	turn.Lock()
	defer turn.Unlock()
	if _, signed := s.memory.of(head.Origin); signed {
		return nil
	}
	for _, k := range s.keys.all() { // a device that is down must not use the origin up
		if k.device != nil && k.vkey.Name() == head.Origin {
			if err = k.device.Probe(context.Background()); err == nil {
				k.device.last.Store(&outcome{})
				break
			}
		}
	}
	if err != nil {
		return err
	}
	return s.memory.remember(head)
}
